"""Change one module's source when it is imported, in every Python that has this folder on its path."""

import json
import os
import sys
from importlib.machinery import SourceFileLoader

MODULE, OLD, NEW = json.loads(os.environ["GONG_TEST_MUTANT"])


class Loader(SourceFileLoader):
    def get_code(self, fullname):  # this neither reads nor writes cached bytecode
        return compile(self.get_source(fullname).replace(OLD, NEW), self.path, "exec")


class Finder:
    def find_spec(self, name, path=None, target=None):
        if name != MODULE:
            return None
        others = (each for each in sys.meta_path if each is not self)
        spec = next(filter(None, (each.find_spec(name, path, target) for each in others)))
        spec.loader = Loader(name, spec.origin)
        return spec


sys.meta_path.insert(0, Finder())
