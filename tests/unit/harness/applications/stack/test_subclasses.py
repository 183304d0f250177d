"""A subclass of a dependency may give the application another URL and other fields."""

import pytest

import gong
from gong.harness.applications.stack.handles import OperationState


@pytest.mark.parametrize(
    ("base", "scheme", "database"),
    [(gong.Postgres, "postgresql", "postgres"), (gong.MariaDB, "mysql", "gong")],
)
def test_a_subclass_overrides_the_url_and_fields_but_not_the_account(base, scheme, database):
    assert (base.url, base.fields["database"]) == (f"{scheme}://gong@{{}}/{database}", database)
    assert base(user="ann", password="@", database="d").url == f"{scheme}://ann:%40@{{}}/d"
    own = {"url": "jdbc:sql://{}/shop?user=gong", "fields": {"schema": "sales"}}
    server = type("Jdbc", (base,), own)()
    assert {"url": server.url_with({}), "fields": server.fields} == own
    assert server.handle_for(None, server.url, OperationState()).account == base.fields
    assert type(server)(user="ann").url == own["url"]


def test_a_password_is_added_to_the_url_of_a_subclass_of_redis():
    class Third(gong.Redis):
        url = "redis://{}/3"

    assert Third(password="x").url_with({}) == "redis://:x@{}/3"
