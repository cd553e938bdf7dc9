"""Given code for lab 26. Import all of it from this module: `from given import *`.

- `given_api.py`: groups, shards, configurations, commands and the messages of clients. Read this first.
- `given_clients.py`: the client.
- `given_log.py`: the replicated log.
- `given_store.py`: the key-value state machine of a shard server.
"""

from given_api import *  # noqa: F403
from given_clients import *  # noqa: F403
from given_log import *  # noqa: F403
from given_store import *  # noqa: F403
