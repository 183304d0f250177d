"""The loggers in docs/histories/history-files.md write what gong reads: each is run where its language is installed."""

import re
import shutil
import subprocess
from collections.abc import Sequence
from pathlib import Path

import pytest

from gong.checker import VerdictKind, check, find_model
from gong.history import Outcome, load
from tests.support.needed import is_missing
from tests.support.paths import ROOT

pytestmark = [pytest.mark.slow, pytest.mark.process]

PAGE = (ROOT / "docs" / "histories/history-files.md").read_text()

GO = """package main

import (
	"encoding/json"
	"errors"
	"os"
	"sync"
	"time"
)

%s
func main() {
	var cell sync.Map
	var all sync.WaitGroup
	for me := 0; me < 4; me++ {
		all.Add(1)
		go func(me int) {
			defer all.Done()
			for n := 0; n < 50; n++ {
				v := me*1000 + n
				recorded(me, "put", "x", v, func() (any, error) { cell.Store("x", v); return nil, nil })
				recorded(me, "get", "x", nil, func() (any, error) { v, _ := cell.Load("x"); return v, nil })
			}
			recorded(me, "put", "x", -me-1, func() (any, error) { return nil, errors.New("timeout") })
		}(me)
	}
	all.Wait()
}
"""

JAVA = """import java.io.*;
import java.util.concurrent.*;

class Main {
%s
    public static void main(String[] arguments) throws Exception {
        file = new PrintStream("history.jsonl");
        var cell = new ConcurrentHashMap<String, Integer>();
        var pool = Executors.newFixedThreadPool(4);
        for (int thread = 0; thread < 4; thread++) {
            int me = thread;
            pool.submit(() -> {
                for (int n = 0; n < 50; n++) {
                    int v = me * 1000 + n;
                    recorded(me, "put", "x", v, () -> { cell.put("x", v); return null; });
                    recorded(me, "get", "x", null, () -> cell.get("x"));
                }
                return recorded(me, "put", "x", -me - 1, () -> { throw new IOException("timeout"); });
            });
        }
        pool.shutdown();
        pool.awaitTermination(1, TimeUnit.MINUTES);
    }
}
"""

JAVASCRIPT = """import { appendFileSync } from "node:fs";
%s
const cell = new Map();
const pause = () => new Promise((go) => setTimeout(go, Math.random()));
await Promise.all([0, 1, 2, 3].map(async (me) => {
  for (let n = 0; n < 50; n++) {
    const v = me * 1000 + n;
    await recorded(me, "put", "x", v, async () => { await pause(); cell.set("x", v); });
    await recorded(me, "get", "x", null, async () => { await pause(); return cell.get("x"); });
  }
  const lost = recorded(me, "put", "x", -me - 1, async () => { throw new Error("timeout"); });
  await lost.catch(() => {});
}));
"""


@pytest.mark.parametrize(
    ("language", "program", "name", "command"),
    [
        ("go", GO, "main.go", ["go", "run", "main.go"]),
        ("java", JAVA, "Main.java", ["java", "Main.java"]),
        ("js", JAVASCRIPT, "main.mjs", ["node", "main.mjs"]),
    ],
)
def test_a_logger_of_the_page_writes_a_history(
    language: str, program: str, name: str, command: Sequence[str], tmp_path: Path
) -> None:
    if shutil.which(command[0]) is None:
        is_missing(f"{command[0]} is not installed")
    (logger,) = re.findall(rf"^```{language}\n(.*?)^```$", PAGE, re.MULTILINE | re.DOTALL)
    (tmp_path / name).write_text(program % logger)
    subprocess.run(command, cwd=tmp_path, check=True, timeout=300)
    history = load(tmp_path / "history.jsonl")
    assert not history.warnings
    assert len(history.operations) == 404
    assert [o.outcome for o in history.operations].count(Outcome.UNKNOWN) == 4
    assert check(history, find_model("kv")).kind is VerdictKind.LINEARIZABLE
