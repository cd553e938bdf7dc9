from given import Sum

from labkit import Node


class Counter(Node):
    def on_start(self):
        self.total = self.storage.get("total", 0)
        self.last = self.storage.get("last", 0)

    def on_message(self, source, request):
        if request.id > self.last:
            self.total += request.amount
            self.last = request.id
            self.storage.save(total=self.total, last=self.last)
        self.send(source, Sum(self.total))
