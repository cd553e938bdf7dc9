"""Wrong answers for lab 22b, each named after its misconception."""

from grading.authoring.answers import answer


@answer("22.5", misconception="treats a timeout as a failure", rejected_by="indeterminate_writes")
def classify_outcome(response):
    if response.network_error is None and response.code is None:
        is_replicated = response.replicas_acked >= response.replicas_wanted
        return "ok" if is_replicated else "info"
    if not response.is_write or response.network_error in ("refused", "timeout"):
        return "fail"
    if response.code in ("400", "READONLY", "NOREPLICAS", "40001", "40P01"):
        return "fail"
    if response.store == "postgresql" and not response.commit_sent:
        return "fail"
    return "info"


@answer("22.5", misconception="treats every error code as a rejection", rejected_by="indeterminate_writes")
def classify_outcome(response):
    if response.network_error is None and response.code is None:
        is_replicated = response.replicas_acked >= response.replicas_wanted
        return "ok" if is_replicated else "info"
    if not response.is_write or response.network_error == "refused":
        return "fail"
    if response.code is not None:
        return "fail"
    if response.store == "postgresql" and not response.commit_sent:
        return "fail"
    return "info"


@answer("22.5", misconception="treats a rejection as indeterminate", rejected_by="definite_failures")
def classify_outcome(response):
    if response.network_error is None and response.code is None:
        is_replicated = response.replicas_acked >= response.replicas_wanted
        return "ok" if is_replicated else "info"
    if not response.is_write or response.network_error == "refused":
        return "fail"
    if response.code in ("400", "40001", "40P01"):
        return "fail"
    if response.store == "postgresql" and not response.commit_sent:
        return "fail"
    return "info"


@answer("22.5", misconception="treats reads like writes", rejected_by="failed_reads")
def classify_outcome(response):
    if response.network_error is None and response.code is None:
        is_replicated = response.replicas_acked >= response.replicas_wanted
        return "ok" if is_replicated else "info"
    if response.network_error == "refused":
        return "fail"
    if response.code in ("400", "READONLY", "NOREPLICAS", "40001", "40P01"):
        return "fail"
    if response.store == "postgresql" and not response.commit_sent:
        return "fail"
    return "info"


@answer("22.5", misconception="treats WAIT returning 0 as a failure", rejected_by="wait_results")
def classify_outcome(response):
    if response.network_error is None and response.code is None:
        is_replicated = response.replicas_acked >= response.replicas_wanted
        return "ok" if is_replicated else "fail"
    if not response.is_write or response.network_error == "refused":
        return "fail"
    if response.code in ("400", "READONLY", "NOREPLICAS", "40001", "40P01"):
        return "fail"
    if response.store == "postgresql" and not response.commit_sent:
        return "fail"
    return "info"


@answer("22.5", misconception="is content with any replica", rejected_by="wait_results")
def classify_outcome(response):
    if response.network_error is None and response.code is None:
        is_replicated = response.replicas_acked >= min(1, response.replicas_wanted)
        return "ok" if is_replicated else "info"
    if not response.is_write or response.network_error == "refused":
        return "fail"
    if response.code in ("400", "READONLY", "NOREPLICAS", "40001", "40P01"):
        return "fail"
    if response.store == "postgresql" and not response.commit_sent:
        return "fail"
    return "info"


@answer("22.5", misconception="requires a replica even without WAIT", rejected_by="successes")
def classify_outcome(response):
    if response.network_error is None and response.code is None:
        is_replicated = response.replicas_acked > 0
        return "ok" if is_replicated else "info"
    if not response.is_write or response.network_error == "refused":
        return "fail"
    if response.code in ("400", "READONLY", "NOREPLICAS", "40001", "40P01"):
        return "fail"
    if response.store == "postgresql" and not response.commit_sent:
        return "fail"
    return "info"


@answer("22.5", misconception="assumes that a lost connection rolls back", rejected_by="transactions")
def classify_outcome(response):
    if response.network_error is None and response.code is None:
        is_replicated = response.replicas_acked >= response.replicas_wanted
        return "ok" if is_replicated else "info"
    if not response.is_write or response.network_error == "refused":
        return "fail"
    if response.code in ("400", "READONLY", "NOREPLICAS", "40001", "40P01"):
        return "fail"
    if response.store == "postgresql":
        return "fail"
    return "info"


@answer("22.5", misconception="applies commit_sent to every store", rejected_by="all_errors")
def classify_outcome(response):
    if response.network_error is None and response.code is None:
        is_replicated = response.replicas_acked >= response.replicas_wanted
        return "ok" if is_replicated else "info"
    if not response.is_write or response.network_error == "refused":
        return "fail"
    if response.code in ("400", "READONLY", "NOREPLICAS", "40001", "40P01"):
        return "fail"
    if not response.commit_sent:
        return "fail"
    return "info"


@answer("22.6", misconception="partitions without a failover", rejected_by="loses_acknowledged_writes")
def fault_schedule():
    return [partition(500), heal(3000)]


@answer("22.6", misconception="heals before the promotion", rejected_by="loses_acknowledged_writes")
def fault_schedule():
    return [partition(500), heal(2000), promote(2500)]


@answer("22.6", misconception="only kills the primary", rejected_by="loses_acknowledged_writes")
def fault_schedule():
    return [kill(1000, "r1"), promote(1500)]


@answer("22.6", misconception="kills the final primary", rejected_by="loses_acknowledged_writes")
def fault_schedule():
    return [partition(500), promote(1000), kill(2000, "r2")]


@answer("22.6", misconception="promotes a paused replica", rejected_by="loses_acknowledged_writes")
def fault_schedule():
    return [pause(500, "r2"), promote(2000), resume(2500, "r2")]


@answer("22.7", misconception="expects the disk to help", rejected_by="setting_prevents_loss")
def durability_setting():
    return Prediction("appendfsync always", True, True, False)


@answer("22.7", misconception="expects a recent ping to help", rejected_by="setting_prevents_loss")
def durability_setting():
    return Prediction("min-replicas-to-write 1", False, True, False)


@answer("22.7", misconception="expects WAIT to be free", rejected_by="predictions_hold")
def durability_setting():
    return Prediction("WAIT 1", False, False, True)


@answer("22.7", misconception="expects WAIT to stay available", rejected_by="predictions_hold")
def durability_setting():
    return Prediction("WAIT 1", True, True, True)


@answer("22.7", misconception="expects WAIT to roll back", rejected_by="predictions_hold")
def durability_setting():
    return Prediction("WAIT 1", True, False, False)
