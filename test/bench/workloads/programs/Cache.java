import com.sun.net.httpserver.HttpServer;
import java.net.InetSocketAddress;
import java.util.concurrent.Executors;

/** A service that does not leak: each request for /work replaces the oldest 4 MiB of a cache of 200 MiB. */
public class Cache {
  private static final int ENTRY_BYTES = 16 * 1024;
  private static final byte[][] ENTRIES = new byte[200 * 64][];
  private static int oldest;

  private static synchronized void replace() {
    for (int count = 0; count < 4 * 64; count++) {
      ENTRIES[oldest] = new byte[ENTRY_BYTES];
      oldest = (oldest + 1) % ENTRIES.length;
    }
  }

  public static void main(String[] args) throws Exception {
    HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", Integer.parseInt(args[0])), 0);
    server.setExecutor(Executors.newFixedThreadPool(2));
    server.createContext("/", exchange -> {
      if (exchange.getRequestURI().getPath().equals("/work")) replace();
      exchange.sendResponseHeaders(204, -1);
      exchange.close();
    });
    server.start();
  }
}
