"""Read and move a client's position in its workload, for the debugger's runtime.

For a client, ``member.calls`` lists its operations, ``member.waiting`` is the index of the next one, and
``member.busy`` says whether one is in flight.
"""

from labkit.nodes.system import Call
from labkit.runs.member import Member


def available_call(member: Member) -> Call | None:
    """Return the operation that a client could invoke now, if any."""
    is_free = member.up and not member.busy and member.waiting < len(member.calls)
    return member.calls[member.waiting] if is_free else None


def select_call(client: Member, call: Call) -> None:
    """Make `call` the client's next operation."""
    if call == available_call(client):
        return
    past = client.calls[: client.waiting]
    remaining = client.calls[client.waiting :]
    if call not in remaining:
        client.calls = [*past, call, *remaining]
    # Jump to this operation, since a rerun on edited code may have skipped earlier ones.
    client.waiting = client.calls.index(call, client.waiting)
