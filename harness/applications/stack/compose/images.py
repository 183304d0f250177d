"""The dependencies that take the place of well-known images, with the images' settings."""

import re
import shlex
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final

from gong.harness.applications.stack.compose.dockerfile import Stage
from gong.harness.applications.stack.compose.interpolation import Interpolation
from gong.harness.applications.stack.dependencies import NATS, Etcd, MariaDB, Postgres, Redis
from gong.harness.applications.stack.dependency import Dependency
from gong.harness.applications.stack.procfile import text_of
from gong.harness.applications.stack.rabbitmq import RabbitMQ
from gong.harness.applications.stack.s3 import S3
from gong.harness.applications.stack.stand_ins.mail import Mail
from gong.harness.errors import InputError

_KINDS: Final[Mapping[type[Dependency], str]] = {
    Postgres: r"(.*-)?postgres(ql)?|postgis|pgvector|timescaledb(-ha)?|pgautoupgrade",
    MariaDB: r"mariadb|mysql(-server)?|percona(-server)?",
    Redis: r"redis(-stack(-server)?|mod)?|valkey|keydb|dragonfly",
    RabbitMQ: r"rabbitmq",
    S3: r"minio|seaweedfs|s3mock|rustfs",
    Mail: r"mailhog|mailpit|maildev|mailcatcher|smtp4dev|mailcrab|inbucket|smtp|postfix",
    NATS: r"nats",
    Etcd: r"etcd",
}
_CONSOLES: Final = (
    r"adminer|pgadmin4?|pgweb|phpmyadmin|redis-?(commander|insight)|mongo-express|flower|kibana"
    r"|grafana|prometheus|watchtower|dozzle|portainer.*|swagger-ui|kafka-ui|playwright"
    r"|(node|postgres|mysqld?|redis|mongodb|kafka|rabbitmq|elasticsearch|blackbox|statsd|celery"
    r"|memcached|pgbouncer|(nginx-)?prometheus(-nats)?)[-_]exporter"
)
_PROXIES: Final = r"nginx(-unprivileged)?|traefik|caddy|haproxy"
_SERVERS: Final = re.compile(
    r"^-|^\S+\.conf\b|(^|[;&\n]\s*|\bexec |-\w*c |\.sh |\bgosu \S+ )(\S*/)?"
    r"(postgres|mysqld|mariadbd|(redis|valkey|keydb|rabbitmq|nats)-server|dragonfly|etcd|minio"
    r"|server|weed)(\s|$)"
)
"""A command that matches this starts the image's server, and not one of its clients."""
_RUNTIMES: Final = (
    r"python|pypy|uv|node|bun|deno|ruby|golang|php|rust|elixir|openjdk|eclipse-temurin|alpine"
    r"|busybox|debian|ubuntu|bash|curl"
)
_OF_THE_CONTAINER: Final = re.compile(
    r"bind.*|listen_addresses|.*dir(ectory|ectories)?|.*file|.*socket.*|user|ssl.*|tls.*|daemonize"
    r"|.*_command|supervised|include|loadmodule|default.authentication.plugin|mysql.native.password"
    r"|authentication.policy|skip.(host.cache|name.resolve)"
)
"""These settings concern the container's files and addresses, or exist only in MySQL."""
_OF_REDIS: Final = {
    "appendonly": "no",
    "appendfsync": "everysec",
    "save": "3600 1 300 100 60 10000",
}
"""Redis's own defaults, which the official image keeps. `gong.Redis` is more durable."""
_CHARACTER_SET: Final = {"character-set-server": "utf8mb4"}
"""The default of the images. A MariaDB before 11.6 has latin1 without its configuration files."""
_INIT: Final = "/docker-entrypoint-initdb.d"


def _is_one_of(pattern: str, image: str) -> bool:
    name = image.partition("@")[0].rpartition("/")[2].partition(":")[0]
    return bool(re.fullmatch(pattern, name))


def kind_of(image: str) -> type[Dependency] | None:
    """Return the class that takes the place of an image, if any."""
    return next((kind for kind, names in _KINDS.items() if _is_one_of(names, image)), None)


def is_console(image: str) -> bool:
    """Return whether the image is a tool for people."""
    return _is_one_of(_CONSOLES, image)


def is_proxy(image: str) -> bool:
    """Return whether the image is a proxy, which gong's clients can bypass."""
    return _is_one_of(_PROXIES, image)


def starts_server(command: Sequence[str]) -> bool:
    """Return whether a command that replaces that of a well-known image still starts its server."""
    return bool(_SERVERS.search(" ".join(command)))


def is_runtime(image: str) -> bool:
    """Return whether the image has only a language or a shell, and no application."""
    return _is_one_of(_RUNTIMES, image)


def dependency_for(
    kind: type[Dependency], image: Stage, env: Mapping[str, str]
) -> tuple[Dependency, list[str]]:
    """Return a dependency with the container's accounts, and what it ignores. Raises InputError."""

    def first(names: str, default: str = "") -> str:
        return next((env[name] for name in names.split() if env.get(name)), default)

    words = [*image.entrypoint, *image.command]
    if words[2:] and words[0].endswith("sh") and re.fullmatch(r"-\w*c", words[1]):
        script = words[2].replace("\\\n", "")
        if re.search(r"\$\(|`", script):
            raise InputError(f"a script computes its settings; pass a gong.{kind.__name__}")
        words = [*map(Interpolation(env), shlex.split(script))]
    flags = _flags([*words, *shlex.split(first("REDIS_ARGS"))])
    settings = (_redis_file(words, image) if kind is Redis else {}) | flags
    named_port = settings.pop("port", settings.pop("p", settings.pop("address", first("PGPORT"))))
    port = int(named_port.rpartition(":")[2]) if named_port else None
    takes_settings = kind in {Postgres, MariaDB, Redis}
    ignored = [name for name in settings if not takes_settings or _OF_THE_CONTAINER.fullmatch(name)]
    settings = {name: value for name, value in settings.items() if name not in ignored}
    part: Dependency
    if kind is Postgres:
        user = first("POSTGRES_USER POSTGRESQL_USERNAME", "postgres")
        part = Postgres(
            user=user,
            password=first("POSTGRES_PASSWORD POSTGRESQL_PASSWORD"),
            database=first("POSTGRES_DB POSTGRESQL_DATABASE", user),
            init=_init_files(image),
            env={name: value for name, value in env.items() if not name.startswith("PG")},
            settings=settings,
            port=port,
        )
    elif kind is MariaDB:
        root = first("MARIADB_ROOT_PASSWORD MYSQL_ROOT_PASSWORD")
        user = first("MARIADB_USER MYSQL_USER", "root")
        part = MariaDB(
            user=user,
            password=root if user == "root" else first("MARIADB_PASSWORD MYSQL_PASSWORD"),
            root_password=root,
            database=first("MARIADB_DATABASE MYSQL_DATABASE", "gong"),
            init=_init_files(image),
            env=env,
            settings=_mariadb_settings(settings),
            port=port,
        )
    elif kind is Redis:
        part = _redis(image.base, env, settings, port)
    elif kind is RabbitMQ:
        part = RabbitMQ(
            user=first("RABBITMQ_DEFAULT_USER RABBITMQ_USERNAME", "guest"),
            password=first("RABBITMQ_DEFAULT_PASS RABBITMQ_PASSWORD", "guest"),
            vhost=first("RABBITMQ_DEFAULT_VHOST RABBITMQ_VHOST", "/"),
        )
    elif kind is S3:
        buckets = re.findall(r"(?:^|,)\s*([\w.-]+)", first("MINIO_DEFAULT_BUCKETS initialBuckets"))
        part = S3(
            user=first("MINIO_ROOT_USER MINIO_ACCESS_KEY AWS_ACCESS_KEY_ID", "minioadmin"),
            password=first(
                "MINIO_ROOT_PASSWORD MINIO_SECRET_KEY AWS_SECRET_ACCESS_KEY", "minioadmin"
            ),
            buckets=buckets,
            port=port,
        )
    else:
        part = kind(port=port)
    read = (_INIT, *(word for word in words if kind is Redis and word.endswith(".conf")))
    files = [at for at, source in image.places if source.is_file() and not at.startswith(read)]
    return part, [*ignored, *files]


def _redis(
    image: str, env: Mapping[str, str], settings: Mapping[str, str], port: int | None
) -> Redis:
    if "bitnami" not in image:
        return Redis(settings={**_OF_REDIS, **settings}, port=port)
    password = env.get("REDIS_PASSWORD") or env.get("VALKEY_PASSWORD", "")
    appends = env.get("REDIS_AOF_ENABLED") or env.get("VALKEY_AOF_ENABLED") or "yes"
    defaults = _OF_REDIS | {"appendonly": appends, "save": ""}
    return Redis(password=password, settings={**defaults, **settings}, port=port)


def _mariadb_settings(given: Mapping[str, str]) -> dict[str, str]:
    names = {name.replace("_", "-") for name in given}
    defaults = _CHARACTER_SET if names.isdisjoint(_CHARACTER_SET) else {}
    return defaults | {name: value or "ON" for name, value in given.items()}


def _flags(words: Sequence[str]) -> dict[str, str]:
    """Return the settings in `--name value`, `--name=value` and `-c name=value`."""
    flags, name = dict[str, str](), ""
    for before, word in zip(["", *words], words, strict=False):
        if before == "-c" or re.match(r"--\w|-p$", word):
            name, _, value = word.lstrip("-").partition("=")
            flags[name] = value
        elif re.match(r"-[A-Za-z]|[;&|]", word):
            name = ""
        elif name:
            flags[name] = f"{flags[name]} {word}".strip()
    return flags


def _redis_file(words: Sequence[str], image: Stage) -> dict[str, str]:
    files = filter(None, (image.on_machine(word) for word in words if word.endswith(".conf")))
    lines = (line.strip() for file in files for line in text_of(file).splitlines())
    entries = (shlex.split(line) for line in lines if line and not line.startswith("#"))
    return {name: " ".join(values) for name, *values in entries}


def _init_files(image: Stage) -> list[Path]:
    files: dict[str, Path] = {}
    for target, source in image.places:
        if target == _INIT:
            files |= {
                each.name: each for each in (source.glob("*") if source.is_dir() else [source])
            }
        elif str(Path(target).parent) == _INIT:
            files[Path(target).name] = source
    return [files[name] for name in sorted(files) if name.endswith((".sql", ".sql.gz", ".sh"))]
