"""The script that becomes a notebook's Jupyter kernel inside the sandbox. ``grading.nbval.kernel`` starts it.

    python kernel_host.py LAB_FOLDER MEMORY_BYTES PROCESSES CONNECTION_FILE

LAB_FOLDER is in a read-only copy of the course. The kernel works in its own copy, in the sandbox's ``/tmp``.
"""

import os
import resource
import shutil
import sys
from pathlib import Path


def main(lab_folder: Path, memory_bytes: int, processes: int, connection_file: str) -> None:
    """Lower the resource limits for good, copy the course, and replace this process with the kernel."""
    # RLIMIT_AS would also count the address space that each of the kernel's threads merely reserves.
    limits = {resource.RLIMIT_DATA: memory_bytes, resource.RLIMIT_NPROC: processes, resource.RLIMIT_CORE: 0}
    for kind, wanted in limits.items():
        _, hard_limit = resource.getrlimit(kind)
        limit = wanted if hard_limit == resource.RLIM_INFINITY else min(wanted, hard_limit)
        resource.setrlimit(kind, (limit, limit))

    course = Path.home() / "course"
    shutil.copytree(lab_folder.parents[1], course, copy_function=shutil.copyfile)
    os.chdir(course / "labs" / lab_folder.name)
    os.execv(sys.executable, [sys.executable, "-m", "ipykernel_launcher", "-f", connection_file])


if __name__ == "__main__":
    main(Path(sys.argv[1]), int(sys.argv[2]), int(sys.argv[3]), sys.argv[4])
