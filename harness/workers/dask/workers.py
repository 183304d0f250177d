"""The workers of a Dask cluster, as an `Executor` like the local pool."""

import pickle  # noqa: TID251 - Dask itself sends tasks as pickles
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import CancelledError, Executor, Future, InvalidStateError
from contextlib import contextmanager, suppress
from functools import partial
from importlib.metadata import version
from pathlib import Path
from typing import Any, Final
from uuid import uuid4

import dask.config
from distributed import Client
from distributed.scheduler import KilledWorker, NoWorkerError

from gong.harness.errors import InputError, WorkLost, as_input_error
from gong.harness.workers.dask.files import pack_for_workers
from gong.harness.workers.dask.helper import Session, build, mismatch, run_task

_CONNECT_TIMEOUT_S: Final = 5
_FIRST_WORKER_TIMEOUT_S: Final = 30


class Workers(Executor):
    """Runs each task in a copy of the working directory. Created by `open_workers`."""

    def __init__(self, client: Any, files: bytes) -> None:  # noqa: ANN401 - Dask's is untyped
        self.threads: int = sum(client.nthreads().values())
        """The number of tasks that the cluster could run at a time when gong connected."""
        self._executor = client.get_executor(pure=False)
        on_host = Counter[str]()
        for address, threads in client.nthreads().items():
            on_host[address.rpartition(":")[0]] += threads
        jobs = max(on_host.values(), default=1)
        self._session = Session(uuid4().hex, build(), str(Path.cwd()), jobs)
        # As the result of a task, the archive reaches each worker once and survives their loss.
        self._files = client.submit(bytes, files, pure=False)

    def submit[**P, T](self, fn: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> Future[T]:
        """Start a task. Its future raises WorkLost if Dask gives it up."""
        call = pickle.dumps(partial(fn, *args, **kwargs))
        task = self._executor.submit(run_task, self._session, self._files, call)
        future: Future[T] = Future()
        future.add_done_callback(lambda _: task.cancel())
        task.add_done_callback(partial(_pass_on, future))
        return future


def _pass_on(future: Future[Any], task: Future[bytes]) -> None:
    try:
        result, error = pickle.loads(task.result())  # noqa: S301
    except KilledWorker:
        result, error = None, WorkLost("every worker that tried a task was lost")
    except NoWorkerError:
        result, error = None, WorkLost("the scheduler has no workers left")
    except CancelledError, OSError:
        result, error = None, WorkLost("the scheduler was lost, or it cancelled a task")
    except Exception as other:
        result, error = None, other
    with suppress(InvalidStateError):  # the caller has cancelled the future
        if error is None:
            future.set_result(result)
        else:
            future.set_exception(error)


@contextmanager
def open_workers(address: str, files: Iterable[Path]) -> Iterator[Workers]:
    """Connect to a scheduler. Leaving the block stops the tasks that are still running.

    Raises:
        InputError: there is no scheduler or no worker, or a worker has another version of gong.
    """
    archive = pack_for_workers(files)
    with dask.config.set({"distributed.admin.large-graph-warning-threshold": 2**40}):
        connect: Any = Client
        with as_input_error(
            OSError, ValueError, TypeError, where=f"--scheduler: cannot connect to {address}"
        ):
            client = connect(address, timeout=_CONNECT_TIMEOUT_S, set_as_default=False)
        with client:
            try:
                client.wait_for_workers(1, timeout=_FIRST_WORKER_TIMEOUT_S)
            except TimeoutError as error:
                raise InputError(
                    f"--scheduler: no worker joined within {_FIRST_WORKER_TIMEOUT_S} s; start one "
                    f"with `dask worker {address} --nthreads 1`"
                ) from error
            _refuse_other_versions(client)
            yield Workers(client, archive)


def _refuse_other_versions(client: Any) -> None:  # noqa: ANN401 - as above
    # Ask with a standard function first, because a worker may be unable to import `build`.
    for question in (partial(version, "gong"), build):
        for worker, theirs in client.run(question, on_error="return").items():
            if isinstance(theirs, Exception):
                raise InputError(f"--scheduler: the worker {worker} cannot run gong: {theirs}")
            if theirs != question():
                raise InputError(mismatch(worker, theirs, question()))
