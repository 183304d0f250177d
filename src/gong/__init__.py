"""gong is a linearizability checker and a fault-injection test harness for distributed systems.

    verdict = gong.check(gong.load("history.jsonl"), gong.find_model("register"))

This package exports the names that most programs need, and imports each on first use. The
subpackages have more: `gong.checker`, `gong.history`, `gong.clients`, `gong.harness` and
`gong.node`.
"""

from typing import TYPE_CHECKING

from gong.packages import public_names, submodules_of
lazy from gong.checker import (
    ILLEGAL as ILLEGAL,
    UNKNOWN as UNKNOWN,
    Action as Action,
    Budget as Budget,
    CheckerError as CheckerError,
    ConsistencyError as ConsistencyError,
    Invalid as Invalid,
    Linearizable as Linearizable,
    Model as Model,
    NotLinearizable as NotLinearizable,
    State as State,
    StreamingChecker as StreamingChecker,
    Undecided as Undecided,
    Valid as Valid,
    Verdict as Verdict,
    VerdictKind as VerdictKind,
    assert_consistent as assert_consistent,
    assert_linearizable as assert_linearizable,
    find_model as find_model,
    model_of as model_of,
)
lazy from gong.checker.check import check as check
lazy from gong.clients import (
    Client as Client,
    ClientError as ClientError,
    Indeterminate as Indeterminate,
    Rejected as Rejected,
    open_client as open_client,
)
lazy from gong.clients.replicated import connect_replicated as connect_replicated
lazy from gong.harness.adapters import (
    ContainerImage as ContainerImage,
    Node as Node,
    System as System,
    Term as Term,
)
lazy from gong.harness.adapters.database import Database as Database
lazy from gong.harness.adapters.embedded import Embedded as Embedded
lazy from gong.harness.adapters.program_client import ProgramClient as ProgramClient
lazy from gong.harness.applications.antithesis.definition import template_test as template_test
lazy from gong.harness.applications.stack.client import StackClient as StackClient
lazy from gong.harness.applications.stack.dependencies import (
    NATS as NATS,
    Etcd as Etcd,
    MariaDB as MariaDB,
    Postgres as Postgres,
    Redis as Redis,
)
lazy from gong.harness.applications.stack.rabbitmq import RabbitMQ as RabbitMQ
lazy from gong.harness.applications.stack.s3 import S3 as S3
lazy from gong.harness.applications.stack.service import Server as Server, Service as Service
lazy from gong.harness.applications.stack.stack import Stack as Stack
lazy from gong.harness.applications.stack.stand_ins.mail import Mail as Mail
lazy from gong.harness.applications.stack.stand_ins.provider import Provider as Provider
lazy from gong.harness.cluster.http_responses import HttpError as HttpError
lazy from gong.harness.errors import InputError as InputError
lazy from gong.harness.faults.fault import Fault as Fault
lazy from gong.harness.faults.when import When as When
lazy from gong.harness.loading.function import run as run
lazy from gong.harness.run.launch import FinishedRun as FinishedRun
lazy from gong.harness.run.user_tests.definition import Test as Test
lazy from gong.harness.search.from_python import search as search
lazy from gong.harness.simulation.programs import Simulation as Simulation, simulate as simulate
lazy from gong.harness.stats.frames import (
    fault_columns as fault_columns,
    operation_columns as operation_columns,
)
lazy from gong.harness.workloads import Request as Request, Workload as Workload
lazy from gong.harness.workloads.effects import (
    at_least_once as at_least_once,
    at_most_once as at_most_once,
    exactly_once as exactly_once,
)
lazy from gong.history import (
    Call as Call,
    History as History,
    HistoryError as HistoryError,
    Operation as Operation,
    Outcome as Outcome,
    Recorder as Recorder,
    Recording as Recording,
    load as load,
    record as record,
    set_stamp as set_stamp,
)
lazy from gong.history.formats.own_records import records as records
lazy from gong.methods import read_only as read_only
lazy from gong.node.embedded import LogEntry as LogEntry, open_log as open_log
lazy from gong.node.errors import (
    ClassMismatch as ClassMismatch,
    Diverged as Diverged,
    NotEncodable as NotEncodable,
)
lazy from gong.node.replicated import open_replicated as open_replicated

if not TYPE_CHECKING:
    __getattr__ = submodules_of(__name__)
    __all__ = [*public_names(globals())]  # noqa: PLE0604
