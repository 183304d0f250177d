"""Recognises common anomalies, so that a bug gets the same name whichever engine found it.

A finding about the shrunk history may mislead: "the element was never appended" becomes true once the
append is deleted. gong therefore prefers a diagnosis.

A diagnosis does not decide anything: it is asked only about a history that is known to have a violation. It
starts from a few suspects, usually the shrunk core, and compares each with all operations on the object. Its
findings are therefore true of the whole history. Each comparison takes about linear time.
"""

lazy from gong.checker.explain.diagnosis.dispatch import diagnose as diagnose
