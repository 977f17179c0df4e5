import java.io.FileInputStream;
import java.io.FileOutputStream;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.util.TreeSet;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509TrustManager;

/**
 * Makes keystores, and prints what Java trusts in them. The arguments are a sequence of commands:
 *
 *   set PROPERTY VALUE                             for the files that follow
 *   make FILE TYPE KEY-PASSWORD KEY.p12 TRUSTED.pem   the key "own" and a trusted certificate; "-": no key
 *   trusted FILE PASSWORD                          one line with the subjects; "-": no password
 */
public class Stores {
    static final char[] PASSWORD = "secret-store".toCharArray();

    static KeyStore load(String path, char[] password) throws Exception {
        KeyStore store = KeyStore.getInstance("JKS"); // Kafka's default, which also reads PKCS12
        store.load(new FileInputStream(path), password);
        return store;
    }

    static void make(String path, String type, String keyPassword, String key, String trusted) throws Exception {
        KeyStore store = KeyStore.getInstance(type);
        store.load(null, null);
        if (!key.equals("-")) {
            KeyStore from = load(key, PASSWORD);
            store.setKeyEntry("own", from.getKey("own", PASSWORD), keyPassword.toCharArray(),
                    from.getCertificateChain("own"));
        }
        Certificate certificate = CertificateFactory.getInstance("X.509").generateCertificate(new FileInputStream(trusted));
        store.setCertificateEntry("trusted", certificate);
        try (FileOutputStream file = new FileOutputStream(path)) {
            store.store(file, PASSWORD);
        }
    }

    static void printTrusted(String path, String password) throws Exception {
        TrustManagerFactory factory = TrustManagerFactory.getInstance("PKIX");
        factory.init(load(path, password.equals("-") ? null : password.toCharArray()));
        TreeSet<String> subjects = new TreeSet<>();
        for (X509Certificate each : ((X509TrustManager) factory.getTrustManagers()[0]).getAcceptedIssuers())
            subjects.add(each.getSubjectX500Principal().getName());
        System.out.println(String.join(" ", subjects));
    }

    public static void main(String[] words) throws Exception {
        for (int i = 0; i < words.length; i++) {
            switch (words[i]) {
                case "set" -> System.setProperty(words[++i], words[++i]);
                case "make" -> make(words[++i], words[++i], words[++i], words[++i], words[++i]);
                case "trusted" -> printTrusted(words[++i], words[++i]);
                default -> throw new IllegalArgumentException(words[i]);
            }
        }
    }
}
