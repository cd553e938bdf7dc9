"""Benchmark the memory use of lab 26's sharded store on real processes.

    python tests/benchmarks/bench_sharded_store.py [ray | subprocess ...]

The reference solution runs as three groups of three replicas, a controller of three, and four clients. The
figure is the highest proportional set size (PSS) of the driver and all its descendants, Ray's included,
sampled twice a second once the cluster has started. The target on Ray is 2 GB.
"""

import json
import os
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT))

from grading.authoring.kernel_setup import course_copy  # noqa: E402
from grading.authoring.programs import designs, open_project  # noqa: E402

SCRIPT = """
import asyncio
from IPython import InteractiveShell
InteractiveShell.instance()  # load_project works only in a notebook
from labkit import load_project
from tests.benchmarks.bench_start import measured
from support.under_load import describe, join_and_kill_leader, verdict

async def main():
    experiment = asyncio.create_task(join_and_kill_leader(load_project()))
    while not experiment.done():
        await asyncio.sleep(0.5)
        measured()
    describe(experiment.result())
    print(verdict(experiment.result()))

asyncio.run(main())
"""


def main(launchers):
    lab = open_project("26")
    source = designs(lab)["reference"].read_text(encoding="utf-8")
    for launcher in launchers:
        with course_copy(lab, f"{lab.name}.ipynb") as folder:
            (folder / lab.project.file).write_text(source, encoding="utf-8")
            environment = os.environ | {"LABKIT_CLUSTER": launcher, "PYTHONPATH": str(ROOT)}
            output = subprocess.check_output(
                [sys.executable, "-c", SCRIPT], cwd=folder, env=environment, text=True
            )
        samples = [json.loads(line) for line in output.splitlines() if line.startswith("{")]
        peak = max(samples, key=lambda sample: sample["mb"])
        print(f"{launcher}: {peak['mb']:.0f} MB in {peak['n']} processes")
        print(*(f"  {line}" for line in output.splitlines() if not line.startswith("{")), sep="\n")


if __name__ == "__main__":
    main(sys.argv[1:] or ["ray", "subprocess"])
