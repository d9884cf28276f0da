// A program with Jedis:  java JedisCounter <mode> <port>...
// For each key on stdin it calls INCR and GET in a thread, and prints the key with both results or the error as JSON.
import com.google.gson.Gson;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.Executors;
import java.util.function.Function;
import redis.clients.jedis.*;

public class JedisCounter {
  static Function<String, Object> stepOf(String mode, List<HostAndPort> addresses) {
    var all = new HashSet<>(addresses);
    return switch (mode) {
      case "plain" -> calls(RedisClient.create(addresses.get(0)));
      case "sentinel" -> calls(RedisSentinelClient.builder().masterName("varve").sentinels(all).build());
      case "cluster" -> calls(RedisClusterClient.create(all));
      case "pipeline-refresh" ->
          pipelines(RedisClusterClient.builder().nodes(all).topologyRefreshPeriod(Duration.ofSeconds(1)).build());
      default -> throw new IllegalArgumentException("unknown mode " + mode);
    };
  }

  static Function<String, Object> calls(UnifiedJedis client) {
    return key -> List.of(client.incr(key), Long.parseLong(client.get(key)));
  }

  static Function<String, Object> pipelines(RedisClusterClient client) {
    return key -> {
      try (var pipeline = client.pipelined()) {
        var count = pipeline.incr(key);
        var read = pipeline.get(key);
        pipeline.sync();
        return List.of(count.get(), Long.parseLong(read.get()));
      }
    };
  }

  public static void main(String[] args) {
    var addresses = Arrays.stream(args).skip(1).map(port -> new HostAndPort("127.0.0.1", Integer.parseInt(port)));
    var step = stepOf(args[0], addresses.toList());
    var threads = Executors.newCachedThreadPool();
    var gson = new Gson();
    for (var lines = new Scanner(System.in); lines.hasNextLine(); ) {
      var key = lines.nextLine();
      threads.execute(() -> {
        Object result;
        try {
          result = step.apply(key);
        } catch (RuntimeException error) {
          result = error.toString();
        }
        System.out.println(gson.toJson(List.of(key, result)));
      });
    }
    System.exit(0);
  }
}
