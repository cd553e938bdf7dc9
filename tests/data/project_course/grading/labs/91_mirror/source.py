# %% [markdown]
# # Lab 91: A mirrored counter
# A project for tests: two node classes and two milestones.

# %% setup
from labkit import check, hint, load_project, simulate, start_cluster, verify
from labkit.course.study.demonstrations import your_code
from given import *

# %% [markdown]
# Write your program in this cell, or in `mirror.py`.

# %% project=mirror.py
from labkit import Node, message
from given import *


class Server(Node):
    """Answer each Add with the sum so far."""

    def on_start(self):
        raise NotImplementedError("Exercise 91.1: write the server")


class Mirror(Node):
    """Keep a copy of the sum, for when the server crashes."""

    def on_start(self):
        raise NotImplementedError("Exercise 91.2: write the mirror")

# %% check=91.1
check("91.1")

# %% hints=91.1
# - What is the state?
# - Who gets the response?
# - What does the debugger show?

# %% [markdown]
# ## Milestone 2

# %% check=91.2
check("91.2")

# %% hints=91.2
# - What is lost in a crash?
# - Who still has it?
# - When does the server ask?

# %% [markdown]
# ## Run it

# %% run
work = {"c1": [("add", None, 2), ("add", None, 3)]}
run = simulate(load_project().Server, 1, client=Adder, workload=work)
print([operation.result for operation in run.history])

# %% claim solved
assert output.strip() == "[2, 5]"

# %% run
from labkit import node_harness

def responds(program):
    node = node_harness(program, "Server", "n1", clients=("c1",))
    node.deliver("c1", Add(2))
    assert node.sent_to("c1", Sum) == Sum(2)

with your_code():
    verify(responds, load_project().Server)
    print("verified")

# %% run
cluster = start_cluster(load_project().Server, 1, client=Adder, workload=work)
await cluster.until(lambda: cluster.finished or cluster.violation)
cluster.close()
print("on processes:", [operation.result for operation in cluster.history])

# %% claim solved
assert output.strip() == "on processes: [2, 5]"
