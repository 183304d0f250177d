"""A class whose violation is proved entry by entry."""


class Store:
    def __init__(self):
        self.values = {}

    def put(self, name, value):
        self.values[name] = value

    def get(self, name):
        return self.values.get(name)

    def count(self):
        return len(self.values)
