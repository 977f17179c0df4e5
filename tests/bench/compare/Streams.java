/*
 * Streams.java - the jobs of compare.py with Kafka Streams: Streams BOOTSTRAP STATE-DIRECTORY
 *
 * Reads commands from standard input, and prints a line when it has obeyed one:
 *
 *   start JOB ID CLICKS   run a job that reads the topic CLICKS and writes ID-out, until `stop`
 *   stop                  stop it, and delete its local state
 *
 * All settings are Kafka's defaults, except exactly-once processing, and a static membership, so that an application
 * that was killed can continue at once.
 */
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.ObjectReader;
import com.fasterxml.jackson.databind.ObjectWriter;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Properties;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.apache.kafka.clients.consumer.ConsumerConfig;
import org.apache.kafka.common.serialization.Serde;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.JoinWindows;
import org.apache.kafka.streams.kstream.Joined;
import org.apache.kafka.streams.kstream.KTable;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.kstream.SessionWindows;
import org.apache.kafka.streams.kstream.StreamJoined;
import org.apache.kafka.streams.kstream.Suppressed;
import org.apache.kafka.streams.kstream.Suppressed.BufferConfig;
import org.apache.kafka.streams.kstream.TimeWindows;

public class Streams {
    record Price(int price) {}
    record Click(long id, int price) {}
    record Text(String text) {}
    record User(String country) {}
    record Enriched(long id, int price, String country) {}
    record Id(long id) {}
    record Pair(long click, long like) {}
    record Session(long start, long ms, long clicks) {}
    record Tag(String tag, long count) {}

    /** The ten most frequent hashtags, those with equal counts in the order of their names. */
    record Top(List<Tag> tags) {
        static final Comparator<Tag> ORDER = Comparator.comparingLong(Tag::count).reversed().thenComparing(Tag::tag);

        Top with(Tag tag) {
            Stream<Tag> others = tags.stream().filter(other -> !other.tag().equals(tag.tag()));
            return new Top(Stream.concat(others, Stream.of(tag)).sorted(ORDER).limit(10).toList());
        }
    }

    static final ObjectMapper MAPPER = new ObjectMapper().disable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES);
    static final Serde<String> TEXT = Serdes.String();
    static final Serde<byte[]> BYTES = Serdes.ByteArray();
    static final Serde<Long> DIGITS = Serdes.serdeFrom(
        (topic, count) -> TEXT.serializer().serialize(topic, count.toString()),
        (topic, data) -> Long.valueOf(TEXT.deserializer().deserialize(topic, data)));
    static final Pattern HASHTAG = Pattern.compile("#[0-9A-Za-z_]+");
    static final int PRICE_MIN = 90;

    /** Return a Serde for a type that is written as JSON. */
    static <T> Serde<T> json(Class<T> type) {
        ObjectReader reader = MAPPER.readerFor(type);
        ObjectWriter writer = MAPPER.writerFor(type);
        return Serdes.serdeFrom((topic, value) -> {
            try {
                return value == null ? null : writer.writeValueAsBytes(value);
            } catch (IOException problem) {
                throw new UncheckedIOException(problem);
            }
        }, (topic, data) -> {
            try {
                return data == null ? null : reader.readValue(data);
            } catch (IOException problem) {
                throw new UncheckedIOException(problem);
            }
        });
    }

    /** Copy the clicks with a price of 90 or more. */
    static void filter(StreamsBuilder builder, String clicks, String out) {
        Serde<Price> prices = json(Price.class);
        builder.stream(clicks, Consumed.with(BYTES, BYTES))
            .filter((user, click) -> prices.deserializer().deserialize(clicks, click).price() >= PRICE_MIN)
            .to(out, Produced.with(BYTES, BYTES));
    }

    /** Add the country of its user to each click. */
    static void join(StreamsBuilder builder, String clicks, String out) {
        Serde<Click> click = json(Click.class);
        Serde<User> user = json(User.class);
        KTable<String, User> users = builder.table("users", Consumed.with(TEXT, user));
        builder.stream(clicks, Consumed.with(TEXT, click))
            .join(users, (left, right) -> new Enriched(left.id(), left.price(), right.country()),
                Joined.with(TEXT, click, user))
            .to(out, Produced.with(TEXT, json(Enriched.class)));
    }

    /** Join each click with the likes of the same key that are at most a day away. */
    static void pairs(StreamsBuilder builder, String clicks, String out) {
        Serde<Id> ids = json(Id.class);
        builder.stream(clicks, Consumed.with(TEXT, BYTES))
            .join(builder.stream("likes", Consumed.with(TEXT, BYTES)),
                (click, like) -> new Pair(ids.deserializer().deserialize(clicks, click).id(),
                    ids.deserializer().deserialize(clicks, like).id()),
                JoinWindows.ofTimeDifferenceWithNoGrace(Duration.ofDays(1)), StreamJoined.with(TEXT, BYTES, BYTES))
            .to(out, Produced.with(TEXT, json(Pair.class)));
    }

    /** Count the clicks of each user. */
    static void count(StreamsBuilder builder, String clicks, String out) {
        builder.stream(clicks, Consumed.with(TEXT, BYTES))
            .groupByKey()
            .count()
            .toStream()
            .to(out, Produced.with(TEXT, DIGITS));
    }

    /** Count each word of the lines. */
    static void words(StreamsBuilder builder, String lines, String out) {
        builder.stream(lines, Consumed.with(BYTES, TEXT))
            .flatMap((key, line) -> Stream.of(line.split(" ")).map(word -> KeyValue.pair(word, "")).toList())
            .groupByKey(Grouped.with(TEXT, TEXT))
            .count()
            .toStream()
            .to(out, Produced.with(TEXT, DIGITS));
    }

    /** Count the clicks of each session, which ends after 30 s without a click, and write each count once. */
    static void sessions(StreamsBuilder builder, String clicks, String out) {
        builder.stream(clicks, Consumed.with(TEXT, BYTES))
            .groupByKey()
            .windowedBy(SessionWindows.ofInactivityGapAndGrace(Duration.ofSeconds(30), Duration.ofSeconds(5)))
            .count()
            .suppress(Suppressed.untilWindowCloses(BufferConfig.unbounded()))
            .toStream()
            .map((session, count) -> KeyValue.pair(session.key(), new Session(session.window().start(),
                session.window().end() - session.window().start(), count)))
            .to(out, Produced.with(TEXT, json(Session.class)));
    }

    /**
     * Write the most frequent hashtags of each window of 60 s, again whenever they change. A window begins every 10 s.
     * The tasks read the stored partitions at different speeds, so records reach the windows out of order. A short
     * grace period would drop many of them.
     */
    static void trending(StreamsBuilder builder, String clicks, String out) {
        Duration size = Duration.ofSeconds(60), step = Duration.ofSeconds(10), grace = Duration.ofHours(1);
        builder.stream(clicks, Consumed.with(BYTES, json(Text.class)))
            .flatMapValues(click -> HASHTAG.matcher(click.text()).results().map(found -> found.group()).toList())
            .groupBy((user, tag) -> tag, Grouped.with(TEXT, TEXT))
            .windowedBy(TimeWindows.ofSizeAndGrace(size, grace).advanceBy(step))
            .count()
            .toStream()
            .map((tag, count) -> KeyValue.pair(Long.toString(tag.window().end()), new Tag(tag.key(), count)))
            .groupByKey(Grouped.with(TEXT, json(Tag.class)))
            .aggregate(() -> new Top(List.of()), (end, tag, top) -> top.with(tag),
                Materialized.with(TEXT, json(Top.class)))
            .toStream()
            .to(out, Produced.with(TEXT, json(Top.class)));
    }

    static Topology topology(String job, String clicks, String out) {
        StreamsBuilder builder = new StreamsBuilder();
        switch (job) {
            case "filter" -> filter(builder, clicks, out);
            case "join" -> join(builder, clicks, out);
            case "pairs" -> pairs(builder, clicks, out);
            case "count" -> count(builder, clicks, out);
            case "sessions" -> sessions(builder, clicks, out);
            case "trending" -> trending(builder, clicks, out);
            case "words" -> words(builder, clicks, out);
            default -> throw new IllegalArgumentException(job);
        }
        return builder.build();
    }

    static KafkaStreams start(String bootstrap, String directory, String job, String id, String clicks) {
        Properties settings = new Properties();
        settings.put(StreamsConfig.BOOTSTRAP_SERVERS_CONFIG, bootstrap);
        settings.put(StreamsConfig.APPLICATION_ID_CONFIG, id);
        settings.put(StreamsConfig.STATE_DIR_CONFIG, directory);
        settings.put(StreamsConfig.PROCESSING_GUARANTEE_CONFIG, StreamsConfig.EXACTLY_ONCE_V2);
        settings.put(StreamsConfig.consumerPrefix(ConsumerConfig.GROUP_INSTANCE_ID_CONFIG), "one");
        KafkaStreams streams = new KafkaStreams(topology(job, clicks, id + "-out"), settings);
        streams.setUncaughtExceptionHandler(problem -> {
            problem.printStackTrace();
            Runtime.getRuntime().halt(1);
            return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
        });
        streams.start();
        return streams;
    }

    public static void main(String[] arguments) throws IOException {
        KafkaStreams streams = null;
        BufferedReader commands = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = commands.readLine()) != null;) {
            String[] words = line.split(" ");
            if (words[0].equals("start")) {
                streams = start(arguments[0], arguments[1], words[1], words[2], words[3]);
            } else {
                streams.close();
                streams.cleanUp();
            }
            System.out.println(line);
        }
        Runtime.getRuntime().halt(0);
    }
}
