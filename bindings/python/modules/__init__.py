# SPDX-License-Identifier: MIT
"""A client of a luaraft cluster, over HTTP. See docs/clients/python.md.

It needs Python 3.9 and no package. Times are in seconds. Threads may share a
client. (luaraft.py is another module: it runs a program in the simulator.)
"""

from .aio.client import (AsyncClient, AsyncFollow, AsyncHold, AsyncJob,
                         AsyncLease, AsyncLock, AsyncWatch)
from .client import Client, Hold, Job, Lease, Lock
from .errors import Error, Failed, Lost, OutcomeUnknown, PositionLost, Refused
from .streams import Follow, Watch
from .threads import Cancel

__version__ = "2.1.0"
