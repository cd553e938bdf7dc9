"""Right answers for lab 22b, designed differently from the reference solutions."""

from grading.authoring.answers import answer


@answer("22.5", variant="a table per store, and a crash without split brain")
def classify_outcome(response):
    rejections = {"etcd": {"400"}, "redis": {"READONLY", "NOREPLICAS"}, "postgresql": {"40001", "40P01"}}
    error = response.network_error or response.code
    if not error and response.replicas_acked >= response.replicas_wanted:
        return "ok"
    was_submitted = response.commit_sent if response.store == "postgresql" else error != "refused"
    may_apply = response.is_write and was_submitted and error not in rejections[response.store]
    return "info" if may_apply else "fail"


@answer("22.6", variant="a table per store, and a crash without split brain")
def fault_schedule():
    return [partition(0), kill(400, "r1"), promote(400)]


@answer("22.6", variant="a partition after the promotion")
def fault_schedule():
    return (pause(200, "r1"), promote(300), partition(400), resume(500, "r1"), heal(2000))


@answer("22.7", variant="positional arguments")
def durability_setting():
    return Prediction(SETTINGS[0], True, False, True)


@answer("22.5", variant="rules out possible fates")
def classify_outcome(response):
    fates = {"confirmed", "changed data", "changed nothing"}
    if response.network_error or response.code or response.replicas_acked < response.replicas_wanted:
        fates.remove("confirmed")
    stages = (
        response.is_write,
        response.network_error != "refused",
        response.store != "postgresql" or response.commit_sent,
        response.code not in {"400", "READONLY", "NOREPLICAS", "40001", "40P01"},
    )
    if not all(stages):
        fates.remove("changed data")
    return "ok" if "confirmed" in fates else "info" if "changed data" in fates else "fail"
