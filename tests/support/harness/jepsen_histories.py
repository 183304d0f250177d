"""Write small histories in Jepsen's format. Each part is a list of events with their milliseconds."""

import io

from gong.history import load


def operation(ms, f, value="nil", *, end="ok", result=None, error=None, process=0, took=5):
    rest = f", :error {error}" if error else ""
    request = f":process {process}, :f :{f}, :value"
    return [
        (ms, f":type :invoke, {request} {value}"),
        (ms + took, f":type :{end}, {request} {value if result is None else result}{rest}"),
    ]


def nemesis(second, f, result, value="nil", took=30):
    return [
        (second * 1000 + ms, f":type :info, :process :nemesis, :f :{f}, :value {each}")
        for ms, each in ((10, value), (10 + took, result))
    ]


def text_of(*parts):
    events = sorted(event for part in parts for event in part)
    return "".join(f"{{:time {round(ms * 10**6)}, {text}}}\n" for ms, text in events)


def history_of(*parts):
    return load(io.BytesIO(text_of(*parts).encode()))
