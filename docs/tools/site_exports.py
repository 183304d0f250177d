"""A Griffe extension that tells the API reference which names a package exports.

Some packages import their names on first use, so they have no `__all__` in their source. They
mark each export for type checkers with `import NAME as NAME`, which this extension reads too.
"""

import ast

import griffe


class Exports(griffe.Extension):
    """Treats `from … import NAME as NAME` as an export."""

    def on_module_members(
        self, *, node: ast.AST | griffe.ObjectNode, mod: griffe.Module, **_: object
    ) -> None:
        """Mark the exports of a module as public."""
        assert isinstance(node, ast.AST)
        for alias in ast.walk(node):
            if (
                isinstance(alias, ast.alias)
                and alias.asname == alias.name
                and alias.name in mod.members
            ):
                mod.members[alias.name].public = True
