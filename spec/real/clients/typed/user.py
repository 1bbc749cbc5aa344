# SPDX-License-Identifier: MIT
"""Uses the client of odd.lua. mypy --strict fails at an unused 'ignore'."""
import asyncio

from luaraft_client import AsyncClient, Client
from odd import Api, AsyncApi, EchoAll_

ALL: EchoAll_ = {
    "text": "t", "int": 1, "number": 0.5, "ttl": "1s", "flag": False,
    "any": [1], "class": 'a"\\\n%s ${name} $list é\u2028', "part": 0.5,
    "list": [1, None], "map": {"x": 1}, "null": None,
    'a"\\\n%s ${name} $list é\u2028': 2}


async def wrong(api: Api, later: AsyncApi) -> None:
    api.halve(2)  # type: ignore[attr-defined]
    api.half()  # type: ignore[call-arg]
    api.half("2")  # type: ignore[arg-type]
    api.gap(b=1)  # type: ignore[call-arg]
    api.echo({"text": "t"})  # type: ignore[typeddict-item]
    ALL["class"] = "b"  # type: ignore
    api.echo(ALL)["txet"]  # type: ignore[typeddict-item]
    api.echo(ALL)["null"].upper()  # type: ignore[union-attr]
    api.echo(ALL)["map"]["z"]  # type: ignore[index]
    len(api.gap(1))  # type: ignore[arg-type]
    len(await later.half(2))  # type: ignore[arg-type]
    len(next(api.follow_half_(2)))  # type: ignore[arg-type]
    async for half in later.follow_half_(2):
        len(half)  # type: ignore[arg-type]


def same(got: object, wanted: object) -> None:
    assert got == wanted and type(got) is type(wanted), got


EMPTY = {"list": [], "__proto__": {}, "deep": [{}, {"a": {}}]}
CHANGES: list[dict[str, int]] = [{"a": 1}, {}]


async def main() -> None:
    async with AsyncClient() as client:
        api = AsyncApi(client)
        same(await api.empty(), EMPTY)
        same(await api.propose_note(1, "x", wait=5), "1x")
        answers = api.follow_kept()
        for counts in CHANGES:
            await api.keep(counts)
            same(await answers.__anext__(), counts)
        answers.close()
        same([answer async for answer in answers], [])


with Client() as client:
    api = Api(client)
    same(api.echo(ALL), dict(ALL, ttl=1000000))
    same(api.empty(), EMPTY)
    same(api.half(4), 2)
    answers = api.follow_kept()
    for counts in CHANGES:
        api.keep(counts)
        same(next(answers), counts)
    answers.close()
    same(list(answers), [])
    same([api.propose_note(), api.propose_note(text=None)], ["7nil", "7null"])
    same(api.gap(None, wait=5), None)
    same(api.words(1, 2, key=3, class__=4, class_=5, x_options=6, key_=7,
                   key__="once"), "1234567")
    same([api.a_b(), api.a_b_(), api.list(), api.import_(), api.x2fa(),
          api.query_note(), api.query_note_(), api.follow_half(), api.x()],
         ["a_b", "a.b", "list", "import", "2fa", "query_note", "note",
          "follow_half", ""])
asyncio.run(main())
print("done")
