import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// Nodes that know each other only by short names, with the system's own resolver.
    @Suite(.timeLimit(.minutes(5)))
    struct NameServerTests {
        /// Runs a name server and two nodes in namespaces of their own, where it may replace `resolv.conf`.
        private static let script: String = #"""
            import socket, struct, subprocess, sys, threading, time, urllib.request
            program, folder = sys.argv[1:]
            with open(folder + "/resolv.conf", "w") as file:
                file.write("nameserver 127.0.0.1\nsearch cluster.test\noptions ndots:5 attempts:1\n")
            subprocess.run(["mount", "--bind", folder + "/resolv.conf", "/etc/resolv.conf"], check=True)
            subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
            server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
            server.bind(("127.0.0.1", 53))
            is_up = threading.Event()

            def name(text):
                return b"".join(bytes([len(label)]) + label.encode() for label in text.split(".")) + b"\0"

            records = {name(f"n{i}.cluster.test"): (1, [bytes([127, 0, 0, i])]) for i in (1, 2)}
            records[name("_peers._tcp.cluster.test")] = (
                33, [struct.pack(">3H", 0, 0, 7100) + name(f"n{i}.cluster.test") for i in (1, 2)])

            def answer(query, sender):
                end = query.index(b"\0", 12) + 1
                kind, found = records.get(query[12:end], (0, []))
                code = 2 if not is_up.is_set() else 0 if kind else 3
                if code or query[end + 1] != kind: found = []
                # Longer than a dial may take.
                if found: time.sleep(0.7)
                head = query[:2] + struct.pack(">5H", 0x8180 | code, 1, len(found), 0, 0) + query[12:end + 4]
                items = [struct.pack(">3HIH", 0xC00C, kind, 1, 0, len(data)) + data for data in found]
                server.sendto(head + b"".join(items), sender)

            def serve():
                while True: threading.Thread(target=answer, args=server.recvfrom(512), daemon=True).start()

            def until(condition):
                for _ in range(600):
                    try:
                        if condition(): return
                    except OSError: pass
                    time.sleep(0.1)
                sys.exit(open(folder + "/log").read())

            threading.Thread(target=serve, daemon=True).start()
            with open(folder + "/log", "a") as log:
                for i in (1, 2):
                    subprocess.Popen(
                        [program, "serve", f"--node={i}", f"--address=n{i}:7100", "--cluster=srv:_peers._tcp",
                         "--size=2", f"--data={folder}/{i}", f"--http=127.0.0.{i}:8080", "--insecure"], stderr=log)
            until(lambda: open(folder + "/log").read().count("the name cannot be looked up") == 2)
            is_up.set()
            direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
            for i in (1, 2): until(lambda: direct.open(f"http://127.0.0.{i}:8080/readyz", timeout=5))
            print("ready")
            """#

        @Test("A cluster forms by search domains, although its name server fails at first and is slow afterwards")
        func slowAndFailing() throws {
            let folder = try TemporaryFolder()
            // The nodes end with the script, because it is the first process of their namespace.
            // Dispatch traps if it does not find its threads in /proc.
            let namespaces: [String] = ["--map-root-user", "--net", "--mount-proc", "--pid", "--kill-child"]
            let result: Binary.Result = try Binary.run(
                program: Tool.path("unshare"),
                namespaces + [Tool.path("python3"), "-c", Self.script, Binary.path(), folder.path], within: 200)
            #expect(result.code == 0 && result.output == "ready\n", "\(result)")
        }
    }
}
