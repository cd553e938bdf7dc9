"""Experiments for lab 21: telemetry from a running service, backtests, and the one-minute summary."""

from __future__ import annotations

import io
import textwrap
from collections.abc import Callable, Sequence
from contextlib import redirect_stdout
from typing import Any

import pandas as pd
from checks import Row, model
from given import DAY_S, Analyses, to_plain

from labkit import dataset, load_lab, use_answers
from labkit.figures import percentile
from labkit.testing import dataset_path, read_guess

NAMES = (
    "store_nodes",
    "store_requests",
    "edge_sites",
    "daily_downtime",
    "ledger_members",
    "accesses",
    "capacity",
)


def frame(header: str, rows: Sequence[Row]) -> pd.DataFrame:
    return pd.DataFrame(rows, columns=header.split(","))


def incidents(name: str) -> pd.DataFrame:
    """Return the incident list of a shipped dataset."""
    return pd.read_csv(dataset_path(name).with_name("incidents.csv"))


def two_crashes(run: Any) -> int:
    """Schedule two leader crashes and a restart of both nodes. Return the time in ms at which to stop."""
    start_ms = 1000 * int(run.now_ms // 1000 + 1)

    def crash_leader() -> None:
        running = [id for id in run.system.node_ids if run.is_up(id)]
        run.crash(max(running, key=lambda id: bool(run.observe(id).get("is_leader"))))

    def restart_all() -> None:
        for id in run.system.node_ids:
            if not run.is_up(id):
                run.restart(id)

    run.at(start_ms + 4500, crash_leader)
    run.at(start_ms + 10_500, crash_leader)
    run.at(start_ms + 14_500, restart_all)
    return start_ms + 19_200


def telemetry(run: Any) -> tuple[pd.DataFrame, pd.DataFrame]:
    """Return the node and request tables of a run of `Replica`, with one interval per second.

    The tables begin once all nodes are up and one of them is the leader.
    """
    reports = [event.data["report"] for event in run.trace.of_kind("save") if "report" in event.data]
    nodes = frame("time_s,node,up,config,elections_total,leader_s", reports)
    seconds = nodes.groupby("time_s")[["up", "leader_s"]].sum()
    ready = seconds.index[(seconds["up"] == len(run.system.node_ids)) & (seconds["leader_s"] > 0)]
    if ready.empty:
        raise RuntimeError(
            "the cluster never had all nodes up and a leader; run it again on a less busy machine"
        )
    first, last = ready[0] + 1, seconds.index[-1] - 1
    operations = frame(
        "time_s,ok,latency_ms",
        [
            (
                op.invoked_us // 10**6,
                op.outcome == "ok",
                (op.returned_us - op.invoked_us) / 1000 if op.outcome == "ok" else 1000,
            )
            for op in run.history
        ],
    )
    requests = operations.groupby("time_s", as_index=False).agg(
        requests=("ok", "size"),
        succeeded=("ok", "sum"),
        p50_ms=("latency_ms", "median"),
        p99_ms=("latency_ms", lambda values: round(percentile(values, 99))),
    )
    requests.insert(1, "region", "local")
    return nodes[nodes["time_s"].between(first, last)], requests[requests["time_s"].between(first, last)]


def backtest(forecast: Callable[[pd.DataFrame], Sequence[float]], count: int = 100) -> pd.DataFrame:
    """Forecast from `count` generated years, and compare each interval with the month that followed."""
    downtime, rows = model("daily_downtime"), []
    for number in range(count):
        low, high = forecast(frame(downtime.COLUMNS, downtime.history(f"backtest/{number}").rows))
        actual = sum(row[1] for row in downtime.generate(f"backtest/{number}/next", days=30).rows)
        rows.append((number, float(low), float(high), actual, bool(low <= actual <= high)))
    return frame("month,low,high,actual,covered", rows)


def tables(month: int = 0) -> dict[str, pd.DataFrame]:
    """Return all seven tables by name: the shipped ones for month 0, and generated ones otherwise."""
    if type(month) is not int or month < 0:
        raise ValueError(f"month is {month!r}; pass 0 for the shipped data, or a positive integer")
    if month == 0:
        return {name: dataset(name) for name in NAMES}
    seed, store_model = f"practice/{month}", model("store_nodes")
    store, _ = store_model.generate(seed, cost_change=month % 2 == 0, churn=month % 3)
    return {name: frame(model(name).COLUMNS, model(name).generate(seed).rows) for name in NAMES[2:]} | {
        "store_nodes": frame(store_model.COLUMNS, store.nodes),
        "store_requests": frame(store_model.REQUEST_COLUMNS, store.requests),
    }


def _analysis(name: str, *arguments: Any) -> Any:
    return to_plain(getattr(Analyses, name)(*arguments))


def _tolerance(data: dict[str, pd.DataFrame]) -> str:
    result = _analysis("fault_tolerance", data["store_nodes"], data["store_requests"])
    rate = result["success_rate"][str(result["tolerated"])]
    return f"The store tolerates {result['tolerated']} failed nodes, with {rate:.1%} of requests succeeding."


def _replication(data: dict[str, pd.DataFrame]) -> str:
    result = _analysis("replication_health", data["store_nodes"])
    day = result["change_day"]
    cost = "costs did not change" if day is None else f"became more expensive on day {day}"
    return f"Replication {cost}; diverged replicas: {', '.join(result['diverged']) or 'none'}."


def _deadlines(data: dict[str, pd.DataFrame]) -> str:
    result = _analysis("deadline_misses", data["edge_sites"])
    late, lost = sum(cause is not None for cause in result["cause"].values()), sum(result["lost"].values())
    return f"{late} edge sites miss over 1% of their deadlines, and {lost:,} readings were lost."


def _churn(data: dict[str, pd.DataFrame]) -> str:
    result = _analysis("leader_churn", data["store_nodes"], 1800)
    periods, churn = result["periods"], "there was no leader churn"
    if periods:
        churn = (
            f"leader churn began on day {min(periods)[0] // DAY_S}, under configuration {result['trigger']}"
        )
    return f"The store had no leader for {result['leaderless_minutes']:.0f} minutes, and {churn}."


def _forecast(data: dict[str, pd.DataFrame]) -> str:
    low, high = _analysis("forecast_downtime", data["daily_downtime"])
    return f"Expect {low:.0f} to {high:.0f} minutes of downtime next month; five nines allows 26 seconds."


def _adoption(data: dict[str, pd.DataFrame]) -> str:
    result = _analysis("adoption", data["ledger_members"])
    active, plateau = result["active"][max(result["active"], key=int)], result["plateau"]
    outlook = "with no plateau in sight" if plateau is None else f"heading for about {plateau:.0f}"
    share = result["largest_share"]
    return f"The ledger has {active} active members, {outlook}, but one makes {share:.0%} of all transfers."


def _attacks(data: dict[str, pd.DataFrame]) -> str:
    accounts, growing = (
        _analysis(name, data["accesses"]) for name in ("suspicious_accounts", "growing_attack_type")
    )
    return f"{len(accounts)} accounts were attacked, and the growing attack type is {growing}."


def _scalability(data: dict[str, pd.DataFrame]) -> str:
    result = _analysis("scalability", data["capacity"])
    return (
        f"Throughput peaks at {result['best_servers']:.0f} servers; we paid for "
        f"{result['idle_server_hours']:,.0f} idle server-hours "
        f"and still dropped {result['dropped']:,} requests."
    )


FINDINGS = (_tolerance, _replication, _deadlines, _churn, _forecast, _adoption, _attacks, _scalability)


def finding(question: int, month: int = 0) -> str:
    """Return a sentence that answers question 1 to 8 with the numbers from your function."""
    return FINDINGS[question - 1](tables(month))


def _print_wrapped(label: str, text: str) -> None:
    print(textwrap.fill(text, 85, initial_indent=label, subsequent_indent=" " * len(label)))


def compare(key: str, question: int) -> None:
    """Print the finding that you saved under `key`, and the one that follows from your function."""
    computed = finding(question)
    _print_wrapped("You wrote:          ", str(read_guess(load_lab("21"), key) or "nothing yet"))
    _print_wrapped("Your analysis says: ", computed)


def summary(month: int = 0) -> None:
    """Print the findings for all eight questions, with the saved answers from part a."""
    data = tables(month)
    with redirect_stdout(io.StringIO()) as output:
        use_answers("21.1", "21.2", "21.3", "21.4")
    print(output.getvalue().splitlines()[0])  # without its advice: no check of part b needs these answers
    for question, sentence in enumerate(FINDINGS, 1):
        try:
            _print_wrapped(f"{question}. ", sentence(data))
        except NotImplementedError:
            print(f"{question}. No result yet: this needs exercise 21.{question}.")
