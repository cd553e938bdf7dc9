"""Correct designs for challenge 23.4. "naive" and "good" are the baselines that learners see."""

from grading.authoring.answers import answer


@message
class Copy:
    key: str
    value: bytes


@message
class Copied:
    key: str


@message
class Ask:
    key: str | None


@message
class Have:
    asked: str | None
    items: tuple


class Replicas(Node):
    """Stores each value on `copies` consecutive nodes, and refills its disk after every restart."""

    copies = 3

    def on_start(self):
        self.nodes = sorted([self.id, *self.peers])
        self.disk = dict(self.storage.get("disk", ()))
        self.puts, self.gets = {}, {}
        self.unheard = list(self.peers)
        self.on_timer("repair")

    def owners(self, key):
        return [self.nodes[(sum(key.encode()) + step) % 6] for step in range(self.copies)]

    def on_timer(self, name):
        for peer in self.unheard:
            self.send(peer, Ask(None))
        if self.unheard:
            self.set_timer("repair", 300)

    def keep(self, key, value):
        if self.id in self.owners(key) and key not in self.disk:
            self.disk[key] = value
            self.storage.save(disk=tuple(self.disk.items()))

    def on_request(self, client, request):
        is_put = request.f == "put"
        if is_put:
            self.puts.setdefault(request.key, (client, request.request_id, set()))
        else:
            self.gets[request.key] = client, request.request_id
        for node in self.owners(request.key):
            self.send(node, Copy(request.key, request.value) if is_put else Ask(request.key))

    def on_copied(self, node, key):
        client, request_id, saved = self.puts.get(key, (None, None, set()))
        saved.add(node)
        if len(saved) == min(3, self.copies):
            self.send(client, Reply(request_id, None))

    def on_have(self, source, have):
        if have.asked is None and source in self.unheard:
            self.unheard.remove(source)
        for key, value in have.items:
            self.keep(key, value)
            if key in self.gets:
                client, request_id = self.gets.pop(key)
                self.send(client, Reply(request_id, value))

    def on_message(self, source, message):
        match message:
            case Request():
                self.on_request(source, message)
            case Copy(key, value):
                self.keep(key, value)
                self.send(source, Copied(key))
            case Copied(key):
                self.on_copied(source, key)
            case Ask(None):
                items = tuple(item for item in self.disk.items() if source in self.owners(item[0]))
                self.send(source, Have(None, items))
            case Ask(key) if key in self.disk:
                self.send(source, Have(key, ((key, self.disk[key]),)))
            case Have():
                self.on_have(source, message)


@answer("23.4", variant="naive")
class StorageNode(Replicas):
    copies = 6


@answer("23.4", variant="good")
class StorageNode(Replicas):
    pass


@answer("23.4", variant="three fixed replicas that keep comparing their disks")
class StorageNode(Replicas):
    def owners(self, key):
        return self.nodes[:3]

    def on_timer(self, name):
        if self.id in self.nodes[:3]:
            for node in self.nodes[:3]:
                self.send(node, Ask(None))
            self.set_timer("compare", 300)


@message
class Push:
    key: str
    value: bytes
    wants_ack: bool


@message
class Pushed:
    key: str


@answer("23.4", variant="pushes every value to every node four times a second")
class StorageNode(Node):
    def on_start(self):
        self.values, self.puts = dict(self.storage.get("values", ())), {}
        self.set_timer("push", 250)

    def on_timer(self, name):
        for key, value in self.values.items():
            self.broadcast(Push(key, value, False))
        self.set_timer("push", 250)

    def store(self, key, value):
        if key not in self.values:
            self.values[key] = value
            self.storage.save(values=tuple(self.values.items()))

    def on_message(self, source, message):
        match message:
            case Push(key, value, wants_ack):
                self.store(key, value)
                if wants_ack:
                    self.send(source, Pushed(key))
            case Pushed(key):
                client, request_id, holders = self.puts.get(key, (None, None, set()))
                holders.add(source)
                if len(holders) == 2:
                    self.send(client, Reply(request_id, None))
            case Request(request_id, "put", key, value):
                self.store(key, value)
                self.puts[key] = source, request_id, set()
                self.broadcast(Push(key, value, True))
            case Request(request_id, "get", key) if key in self.values:
                self.send(source, Reply(request_id, self.values[key]))
