from given import Sum

from labkit import Node


def total_of(log):
    return sum(request.amount for request in log)


class Counter(Node):
    def on_start(self):
        self.log = self.storage.get("log", ())

    def on_message(self, source, request):
        if request not in self.log:
            self.log += (request,)
            self.storage.save(log=self.log)
        self.send(source, Sum(total_of(self.log)))
