"""All models that come with gong."""

from typing import Final

from gong.checker.models.by_name import MODEL_NAMES, find_model
lazy from gong.checker.model import Model

MODELS: Final[dict[str, Model]] = {name: find_model(name) for name in MODEL_NAMES}
"""By name."""
