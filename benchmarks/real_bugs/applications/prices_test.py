"""A request for a price returns a price of that product. The cache may return an old one."""

import gong


class Prices(gong.StackClient):
    def change(self, product, price):
        self.api.put(f"/prices/{product}", data=f"{product}: {price}")

    def look_up(self, product):
        return self.api.get(f"/prices/{product}").text


def next_request(context):
    product = context.random.choice(["tea", "jam", "oil"])
    if context.random.random() < 0.3:
        return gong.Request("change", key=product, value=context.serial)
    return gong.Request("look_up", key=product)


def prices_match_products(history):
    for each in history.operations:
        is_found = each.f == "look_up" and each.outcome is gong.Outcome.OK and each.output
        if is_found and not each.output.startswith(each.key):
            yield each, f"it returned the price of {each.output}"


def prices_test(program):
    api = gong.Service(["python", program, "{host}", "{port}"], env={"REDIS_URL": "{redis.url}"})
    prices = gong.Stack(redis=gong.Redis(), api=api, client=Prices)
    return gong.Test(prices, gong.Workload(next_request, invariants=[prices_match_products]))


test = prices_test("prices.py")
with_asyncio = prices_test("prices_async.py")
