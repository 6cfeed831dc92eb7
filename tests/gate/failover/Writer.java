// Writes through Jedis until it is killed. writers.sh describes the arguments and the output.
import java.time.Duration;
import java.util.LinkedHashSet;
import java.util.Set;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.RedisClusterClient;
import redis.clients.jedis.RedisSentinelClient;
import redis.clients.jedis.UnifiedJedis;
import redis.clients.jedis.exceptions.JedisException;
import redis.clients.jedis.util.Delay;

public final class Writer {
    private static UnifiedJedis connect(String mode, Set<HostAndPort> gateways) {
        var config = DefaultJedisClientConfig.builder().timeoutMillis(1000).build();
        if (mode.equals("sentinel")) {
            var store = RedisSentinelClient.builder().masterName("gureum").sentinels(gateways)
                .sentinelReconnectDelay(Delay.constant(Duration.ofMillis(500))).clientConfig(config).build();
            return store;
        }
        var store = RedisClusterClient.builder().nodes(gateways).maxAttempts(20).clientConfig(config).build();
        return store;
    }

    public static void main(String[] args) throws InterruptedException {
        Set<HostAndPort> gateways = new LinkedHashSet<>();
        for (int i = 2; i < args.length; i++)
            gateways.add(new HostAndPort("127.0.0.1", Integer.parseInt(args[i])));
        UnifiedJedis store = connect(args[0], gateways);
        for (int step = 1;; Thread.sleep(20)) {
            try {
                store.set(args[1] + ":" + step, Integer.toString(step));
                long count = store.incr(args[1] + ":count");
                System.out.println("ok " + System.currentTimeMillis() + " " + step++ + " " + count);
            } catch (JedisException error) {
                System.out.println("error " + System.currentTimeMillis() + " " + error);
            }
        }
    }
}
