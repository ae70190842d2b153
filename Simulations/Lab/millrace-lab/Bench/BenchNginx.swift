import Foundation
import MillraceServer

/// An nginx of our own with one worker and `limit_req`, if one is installed: the reference for `POST /v1/acquire`.
final class BenchNginx {
    let port: Int
    private let process = Process()
    private let folder: URL

    /// Every request passes the limit, and gets the shortest response that nginx has.
    private var configuration: String {
        """
        daemon off; master_process off; pid \(folder.path)/pid; error_log stderr crit;
        events { worker_connections 2048; }
        http {
            access_log off; keepalive_requests 1000000000;
            client_body_temp_path \(folder.path); proxy_temp_path \(folder.path); fastcgi_temp_path \(folder.path);
            uwsgi_temp_path \(folder.path); scgi_temp_path \(folder.path);
            limit_req_zone $arg_key zone=keys:64m rate=1000000r/s;
            server {
                listen 127.0.0.1:\(port);
                location / { limit_req zone=keys burst=1000000 nodelay; empty_gif; }
            }
        }
        """
    }

    init?(port: Int) throws {
        guard let program = InstalledProgram("nginx") else { return nil }
        self.port = port
        folder = try Leftovers.folder()
        let file = folder.appendingPathComponent("nginx.conf")
        try configuration.write(to: file, atomically: true, encoding: .utf8)
        process.executableURL = program.url
        process.arguments = ["-c", file.path, "-e", "stderr"]
        try Leftovers.start(process)
    }

    func stop() {
        process.kill()
        try? FileManager.default.removeItem(at: folder)
    }
}
