"""gong is a linearizability checker and a fault-injection test harness for distributed systems.

    verdict = gong.check(gong.load("history.jsonl"), gong.find_model("register"))

This package exports the names that most programs need, and imports each on first use. The
subpackages have more: `gong.checker`, `gong.history`, `gong.clients`, `gong.harness` and
`gong.node`.
"""

from typing import TYPE_CHECKING

from gong.on_demand import names_of

if TYPE_CHECKING:
    from gong.checker import (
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
    from gong.checker.check import check as check
    from gong.clients import (
        Client as Client,
        ClientError as ClientError,
        Indeterminate as Indeterminate,
        Rejected as Rejected,
        open_client as open_client,
    )
    from gong.clients.replicated import connect_replicated as connect_replicated
    from gong.harness.adapters import (
        ContainerImage as ContainerImage,
        Node as Node,
        System as System,
        Term as Term,
    )
    from gong.harness.adapters.database import Database as Database
    from gong.harness.adapters.embedded import Embedded as Embedded
    from gong.harness.adapters.program_client import ProgramClient as ProgramClient
    from gong.harness.applications.antithesis.definition import template_test as template_test
    from gong.harness.applications.stack.client import StackClient as StackClient
    from gong.harness.applications.stack.dependencies import (
        NATS as NATS,
        Etcd as Etcd,
        MariaDB as MariaDB,
        Postgres as Postgres,
        Redis as Redis,
    )
    from gong.harness.applications.stack.rabbitmq import RabbitMQ as RabbitMQ
    from gong.harness.applications.stack.s3 import S3 as S3
    from gong.harness.applications.stack.service import Server as Server, Service as Service
    from gong.harness.applications.stack.stack import Stack as Stack
    from gong.harness.applications.stack.stand_ins.mail import Mail as Mail
    from gong.harness.applications.stack.stand_ins.provider import Provider as Provider
    from gong.harness.cluster.http_responses import HttpError as HttpError
    from gong.harness.errors import InputError as InputError
    from gong.harness.faults.fault import Fault as Fault
    from gong.harness.faults.when import When as When
    from gong.harness.run.launch import FinishedRun as FinishedRun, run as run
    from gong.harness.run.user_tests.definition import Test as Test
    from gong.harness.search.from_python import search as search
    from gong.harness.simulation.programs import Simulation as Simulation, simulate as simulate
    from gong.harness.stats.frames import (
        fault_columns as fault_columns,
        operation_columns as operation_columns,
    )
    from gong.harness.workloads import Request as Request, Workload as Workload
    from gong.harness.workloads.effects import (
        at_least_once as at_least_once,
        at_most_once as at_most_once,
        exactly_once as exactly_once,
    )
    from gong.history import (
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
    from gong.history.formats.own_records import records as records
    from gong.methods import read_only as read_only
    from gong.node.embedded import LogEntry as LogEntry, open_log as open_log
    from gong.node.errors import (
        ClassMismatch as ClassMismatch,
        Diverged as Diverged,
        NotEncodable as NotEncodable,
    )
    from gong.node.replicated import open_replicated as open_replicated
else:
    __getattr__, __dir__, __all__ = names_of(
        __name__,
        {
            "checker": "ILLEGAL UNKNOWN Action Budget CheckerError ConsistencyError Invalid "
            "Linearizable Model NotLinearizable State StreamingChecker Undecided Valid Verdict "
            "VerdictKind assert_consistent assert_linearizable check find_model model_of",
            "methods": "read_only",
            "clients": "Client ClientError Indeterminate Rejected open_client",
            "clients.replicated": "connect_replicated",
            "harness.simulation.programs": "Simulation simulate",
            "harness.adapters": "ContainerImage Node System Term",
            "harness.adapters.database": "Database",
            "harness.run.user_tests.definition": "Test",
            "harness.run.launch": "run FinishedRun",
            "harness.search.from_python": "search",
            "harness.workloads": "Workload Request",
            "harness.workloads.effects": "at_least_once at_most_once exactly_once",
            "harness.applications.stack.client": "StackClient",
            "harness.applications.stack.dependencies": "Etcd MariaDB NATS Postgres Redis",
            "harness.cluster.http_responses": "HttpError",
            "harness.applications.stack.rabbitmq": "RabbitMQ",
            "harness.applications.stack.s3": "S3",
            "harness.applications.stack.service": "Server Service",
            "harness.applications.stack.stand_ins.mail": "Mail",
            "harness.applications.stack.stand_ins.provider": "Provider",
            "harness.applications.stack.stack": "Stack",
            "harness.stats.frames": "fault_columns operation_columns",
            "harness.applications.antithesis.definition": "template_test",
            "harness.errors": "InputError",
            "harness.faults.fault": "Fault",
            "harness.faults.when": "When",
            "harness.adapters.embedded": "Embedded",
            "harness.adapters.program_client": "ProgramClient",
            "node.embedded": "LogEntry open_log",
            "node.errors": "ClassMismatch Diverged NotEncodable",
            "node.replicated": "open_replicated",
            "history.formats.own_records": "records",
            "history": "Call History HistoryError Operation Outcome Recorder Recording load record "
            "set_stamp",
        },
    )
