"""Turns findings into text. Every sentence about a violation is written here.

An explanation names the anomaly, lists the operations in time order, and ends with the reason. It is written
for a reader who knows the system under test but not the checker. There is one module for each family of models.
"""

lazy from gong.checker.explain.wording.compose import explanation_of as explanation_of
lazy from gong.checker.explain.wording.phrases import (
    describe_value as describe_value,
    one_of as one_of,
)
lazy from gong.checker.explain.wording.timeline import name as name, name_issued as name_issued
