"""Wrong designs for challenge 23.4, each with the check that rejects it."""

from grading.authoring.answers import answer


@message
class SaveFragment:
    key: str
    fragment: bytes


@message
class FragmentSaved:
    key: str


@message
class Fetch:
    key: str | None  # None asks for all keys


@message
class Fragments:
    asked: str | None
    found: tuple


class Reference(Node):
    """The reference design, which the answers below break in one place each."""

    # Node number x stores the value at x of a polynomial whose values at
    # 0, 1, 2 and 3 are the four quarters of the data.
    def on_start(self):
        self.nodes = sorted([self.id, *self.peers])
        self.disk = dict(self.storage.get("fragments", ()))
        self.puts, self.gets, self.collected = {}, {}, {}
        self.unheard = list(self.peers)
        self.on_timer("repair")

    def on_timer(self, name):
        for peer in self.unheard:
            self.send(peer, Fetch(None))
        if self.unheard:
            self.set_timer("repair", 200)

    def keep(self, key, fragment):
        self.disk[key] = fragment
        self.storage.save(fragments=tuple(self.disk.items()))

    def on_message(self, source, message):
        match message:
            case Request(request_id, "put", key, value):
                self.put(source, request_id, key, value)
            case Request(request_id, "get", key):  # the client retries
                self.gets.setdefault(key, {})[source] = request_id
                for node in self.nodes:
                    self.send(node, Fetch(key))
            case SaveFragment(key, fragment):
                self.keep(key, fragment)
                self.send(source, FragmentSaved(key))
            case FragmentSaved(key):
                self.on_saved(source, key)
            case Fetch(key):
                found = [item for item in self.disk.items() if key in (None, item[0])]
                self.send(source, Fragments(key, tuple(found)))
            case Fragments(asked, found):
                if asked is None and source in self.unheard:
                    self.unheard.remove(source)
                for key, fragment in found:
                    self.collect(key, self.nodes.index(source), fragment)

    def put(self, client, request_id, key, value):
        quarters = {x: value[150 * x : 150 * (x + 1)] for x in range(4)}
        _, saved = self.puts.setdefault(key, ((client, request_id), set()))
        for x, node in enumerate(self.nodes):
            if node not in saved or len(saved) == 6:
                self.send(node, SaveFragment(key, interpolate(quarters, x)))

    def on_saved(self, node, key, needed=6):
        if key in self.puts:
            (client, request_id), saved = self.puts[key]
            saved.add(node)
            if len(saved) >= needed:
                self.send(client, Reply(request_id, None))

    def collect(self, key, x, fragment):
        points = self.collected.setdefault(key, {})
        points[x] = fragment
        if len(points) < 4:
            return
        if key not in self.disk:
            self.keep(key, interpolate(points, self.nodes.index(self.id)))
        for client, request_id in self.gets.pop(key, {}).items():
            value = b"".join(interpolate(points, x) for x in range(4))
            self.send(client, Reply(request_id, value))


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


@answer(
    "23.4", misconception="four fragments are enough to acknowledge", rejected_by="failure_at_acknowledgement"
)
class StorageNode(Reference):
    def on_saved(self, node, key):
        super().on_saved(node, key, needed=4)


@answer(
    "23.4", misconception="five fragments are enough to acknowledge", rejected_by="failure_at_acknowledgement"
)
class StorageNode(Reference):
    def on_saved(self, node, key):
        super().on_saved(node, key, needed=5)


@answer("23.4", misconception="never rebuilds a disk", rejected_by="scored_storage")
class StorageNode(Reference):
    def on_timer(self, name):
        pass


@answer("23.4", misconception="repair messages are never lost", rejected_by="repeated_disk_failures")
class StorageNode(Reference):
    def set_timer(self, name, after_ms):
        pass


@answer("23.4", misconception="memory costs nothing", rejected_by="scored_storage")
class StorageNode(Replicas):
    def keep(self, key, value):
        self.disk[key] = value


@answer("23.4", misconception="two copies survive two failures", rejected_by="any_two_disks")
class StorageNode(Replicas):
    copies = 2


@answer(
    "23.4", misconception="reads its own disk before the repair", rejected_by="failure_at_acknowledgement"
)
class StorageNode(Replicas):
    copies = 6

    def on_request(self, client, request):
        if request.f == "get":
            self.send(client, Reply(request.request_id, self.disk.get(request.key)))
        else:
            super().on_request(client, request)


@answer(
    "23.4",
    misconception="two of three replicas are enough to acknowledge",
    rejected_by="failure_at_acknowledgement",
)
class StorageNode(Replicas):
    def on_copied(self, node, key):
        super().on_copied(node, key)
        super().on_copied("the third", key)


@answer("23.4", misconception="no key contains a comma", rejected_by="concurrent_operations")
class StorageNode(Reference):
    def on_start(self):
        super().on_start()
        keys = self.storage.get("keys", "").split(",")
        self.disk = dict(zip(keys, self.storage.get("parts", ()), strict=False))

    def keep(self, key, fragment):
        self.disk[key] = fragment
        self.storage.save(keys=",".join(self.disk), parts=tuple(self.disk.values()))
