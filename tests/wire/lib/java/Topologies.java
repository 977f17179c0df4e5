/*
 * Topologies.java - the results of Kafka Streams for jvm/streams_results.py, by its TopologyTestDriver.
 *
 * Each line of standard input is a case: {"job", "size", "step", "grace", "records": [{"topic", "key", "value",
 * "timestamp"}]}. A value is null or {"n": NUMBER, "f": TEXT}. For each case it prints a line with the records that the
 * job writes: [[KEY, ROW or null]]. A row is the list of the columns that the job's SQL query has.
 */
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ArrayNode;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serde;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.TestInputTopic;
import org.apache.kafka.streams.TopologyConfig;
import org.apache.kafka.streams.TopologyTestDriver;
import org.apache.kafka.streams.kstream.JoinWindows;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.KTable;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.SessionWindows;
import org.apache.kafka.streams.kstream.Suppressed;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.streams.kstream.Windowed;
import org.apache.kafka.streams.state.BuiltInDslStoreSuppliers;
import org.apache.kafka.streams.state.Stores;

public class Topologies {
    static final ObjectMapper MAPPER = new ObjectMapper();
    static final Serde<String> TEXT = Serdes.String();

    public static class Json extends Serdes.WrapperSerde<JsonNode> {
        public Json() {
            super((topic, value) -> value == null ? null : value.toString().getBytes(StandardCharsets.UTF_8),
                (topic, data) -> {
                    try {
                        return data == null ? null : MAPPER.readTree(data);
                    } catch (IOException problem) {
                        throw new UncheckedIOException(problem);
                    }
                });
        }
    }

    static JsonNode row(Object... columns) {
        return MAPPER.valueToTree(Arrays.asList(columns));
    }

    static JsonNode zero() {
        return row(0, 0);
    }

    /** Return the count and the sum of `total`, with `value` added `times` times. */
    static JsonNode add(JsonNode total, JsonNode value, int times) {
        return row(total.get(0).asLong() + times, total.get(1).asLong() + times * value.get("n").asLong());
    }

    static JsonNode add(String key, JsonNode value, JsonNode total) {
        return add(total, value, 1);
    }

    static JsonNode merge(String key, JsonNode one, JsonNode other) {
        return row(one.get(0).asLong() + other.get(0).asLong(), one.get(1).asLong() + other.get(1).asLong());
    }

    static JsonNode pair(JsonNode left, JsonNode right) {
        return row(left == null ? null : left.get("n"), right == null ? null : right.get("n"));
    }

    static String foreignKey(JsonNode value) {
        return value.get("f").textValue();
    }

    /** Return the rows of groups. Kafka Streams keeps a group whose rows are all gone; SQL does not. */
    static KStream<String, JsonNode> groups(KTable<String, JsonNode> totals) {
        return totals.toStream().mapValues((key, total) ->
            total.get(0).asLong() == 0 ? null : row(key, total.get(0), total.get(1)));
    }

    static KStream<String, JsonNode> windows(KTable<Windowed<String>, JsonNode> totals) {
        return totals.toStream().map((window, total) -> KeyValue.pair(window.toString(), total == null ? null
            : row(window.key(), window.window().start(), window.window().end(), total.get(0), total.get(1))));
    }

    static KTable<Windowed<String>, JsonNode> closed(KTable<Windowed<String>, JsonNode> totals) {
        return totals.suppress(Suppressed.untilWindowCloses(Suppressed.BufferConfig.unbounded()));
    }

    /** Build a job over the streams `a` and `b` and the tables `t` and `u`. */
    static KStream<String, JsonNode> job(StreamsBuilder builder, JsonNode test) {
        Duration size = Duration.ofMillis(test.get("size").asLong());
        Duration step = Duration.ofMillis(test.get("step").asLong());
        Duration grace = Duration.ofMillis(test.get("grace").asLong());
        TimeWindows tumbling = TimeWindows.ofSizeAndGrace(size, grace);
        SessionWindows sessions = SessionWindows.ofInactivityGapAndGrace(step, grace);
        JoinWindows within = JoinWindows.ofTimeDifferenceAndGrace(step, grace);
        String name = test.get("job").asText();
        KStream<String, JsonNode> a = builder.stream("a"), b = builder.stream("b");
        KTable<String, JsonNode> t = builder.table("t"), u = !name.equals("as_of") ? builder.table("u")
            : builder.table("u", Materialized.as(Stores.persistentVersionedKeyValueStore("u", Duration.ofHours(1))));
        return switch (name) {
            case "by_key" -> groups(a.groupByKey().aggregate(Topologies::zero, Topologies::add));
            case "by_value" -> groups(a.groupBy((key, value) -> foreignKey(value))
                .aggregate(Topologies::zero, Topologies::add));
            case "table_groups" -> groups(t.groupBy((key, value) -> KeyValue.pair(foreignKey(value), value))
                .aggregate(Topologies::zero, Topologies::add, (key, value, total) -> add(total, value, -1)));
            case "tumble" -> windows(a.groupByKey().windowedBy(tumbling).aggregate(Topologies::zero, Topologies::add));
            case "tumble_final" -> windows(closed(a.groupByKey().windowedBy(tumbling)
                .aggregate(Topologies::zero, Topologies::add, Materialized.with(TEXT, new Json()))));
            case "hop" -> windows(a.groupBy((key, value) -> foreignKey(value)).windowedBy(tumbling.advanceBy(step))
                .aggregate(Topologies::zero, Topologies::add));
            case "hop_final" -> windows(closed(a.groupByKey().windowedBy(tumbling.advanceBy(step))
                .aggregate(Topologies::zero, Topologies::add, Materialized.with(TEXT, new Json()))));
            // The default store forgets a session 1 ms before a record can no longer extend it.
            case "session", "session_final" -> windows(a.groupByKey().windowedBy(sessions)
                .aggregate(Topologies::zero, Topologies::add, Topologies::merge,
                    Materialized.as(Stores.inMemorySessionStore("sessions", Duration.ofDays(1)))));
            case "streams_inner" -> a.join(b, Topologies::pair, within);
            case "streams_left" -> a.leftJoin(b, Topologies::pair, within);
            case "streams_full" -> a.outerJoin(b, Topologies::pair, within);
            case "streams_by_value" -> a.selectKey((key, value) -> foreignKey(value)).join(b, Topologies::pair, within);
            case "lookup_inner", "as_of" -> a.join(u, Topologies::pair);
            case "lookup_left" -> a.leftJoin(u, Topologies::pair);
            case "lookup_by_value" -> a.selectKey((key, value) -> foreignKey(value)).leftJoin(u, Topologies::pair);
            case "tables_inner" -> t.join(u, Topologies::pair).toStream();
            case "tables_left" -> t.leftJoin(u, Topologies::pair).toStream();
            case "tables_full" -> t.outerJoin(u, Topologies::pair).toStream();
            case "foreign_inner" -> t.join(u, Topologies::foreignKey, Topologies::pair).toStream();
            case "foreign_left" -> t.leftJoin(u, Topologies::foreignKey, Topologies::pair).toStream();
            default -> throw new IllegalArgumentException(name);
        };
    }

    static ArrayNode run(JsonNode test) {
        Properties settings = new Properties();
        settings.put(StreamsConfig.APPLICATION_ID_CONFIG, "topologies");
        settings.put(StreamsConfig.BOOTSTRAP_SERVERS_CONFIG, "127.0.0.1:1"); // never used
        settings.put(StreamsConfig.DEFAULT_KEY_SERDE_CLASS_CONFIG, Serdes.StringSerde.class);
        settings.put(StreamsConfig.DEFAULT_VALUE_SERDE_CLASS_CONFIG, Json.class);
        settings.put(StreamsConfig.STATESTORE_CACHE_MAX_BYTES_CONFIG, 0);
        settings.put(StreamsConfig.DSL_STORE_SUPPLIERS_CLASS_CONFIG,
            BuiltInDslStoreSuppliers.InMemoryDslStoreSuppliers.class);
        // By default, the rows of an outer join also wait for the wall clock.
        settings.put(StreamsConfig.InternalConfig.EMIT_INTERVAL_MS_KSTREAMS_OUTER_JOIN_SPURIOUS_RESULTS_FIX, 0L);
        StreamsBuilder builder = new StreamsBuilder(new TopologyConfig(new StreamsConfig(settings)));
        ArrayNode written = MAPPER.createArrayNode();
        job(builder, test).foreach((key, value) -> written.add(row(key, value)));
        try (TopologyTestDriver driver = new TopologyTestDriver(builder.build(), settings)) {
            Map<String, TestInputTopic<String, JsonNode>> topics = new HashMap<>();
            for (JsonNode record : test.get("records")) {
                JsonNode value = record.get("value");
                topics.computeIfAbsent(record.get("topic").asText(),
                        topic -> driver.createInputTopic(topic, TEXT.serializer(), new Json().serializer()))
                    .pipeInput(record.get("key").asText(), value.isNull() ? null : value,
                        record.get("timestamp").asLong());
            }
        }
        return written;
    }

    public static void main(String[] arguments) throws IOException {
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = input.readLine()) != null;) {
            System.out.println(run(MAPPER.readTree(line)));
        }
    }
}
