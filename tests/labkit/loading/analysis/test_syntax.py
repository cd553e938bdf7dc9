"""``find_nodes`` skips expressions if it looks for statements, but finds what ``ast.walk`` finds."""

import ast

import pytest

from labkit.loading.analysis.syntax import find_nodes

EVERY_BLOCK = """
async def outer(limit=lambda: [x for x in range(3)]):
    try:
        import a
    except* OSError:
        return 1
    else:
        class Inner:
            def method(self):
                return 2
    finally:
        import b
    match limit:
        case [first, *_] if first:
            import c
    async with limit as opened:
        async for item in opened:
            return 3
        else:
            while limit:
                if item:
                    return 4
                elif opened:
                    import d
"""


@pytest.mark.parametrize(
    "kind", [ast.stmt, ast.Return, ast.Import, ast.ClassDef, ast.Name, ast.alias, ast.AST]
)
def test_nodes_are_found_in_every_block_and_in_the_order_of_ast_walk(kind):
    tree = ast.parse(EVERY_BLOCK)
    expected = [node for node in ast.walk(tree) if isinstance(node, kind)]
    assert expected
    assert list(find_nodes(kind, tree)) == expected
