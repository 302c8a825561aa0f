import java.io.*;
import java.nio.charset.StandardCharsets;
import java.security.cert.*;
import java.util.Base64;
import org.apache.kafka.common.security.ssl.SslPrincipalMapper;

/** Answers tab-separated lines: "name CERTIFICATE" and "map RULES NAME". A failure prints its exception's class. */
public class Oracle {
    public static void main(String[] arguments) throws Exception {
        var out = new PrintStream(System.out, true, StandardCharsets.UTF_8);
        var in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = in.readLine()) != null; ) {
            String[] fields = line.split("\t", -1);
            try {
                out.println(fields[0].equals("map") ? SslPrincipalMapper.fromRules(fields[1]).getName(fields[2]) : subject(fields[1]));
            } catch (Exception error) {
                out.println("!" + error.getClass().getSimpleName());
            }
        }
    }

    static String subject(String base64) throws Exception {
        var bytes = new ByteArrayInputStream(Base64.getDecoder().decode(base64));
        return ((X509Certificate) CertificateFactory.getInstance("X.509").generateCertificate(bytes)).getSubjectX500Principal().getName();
    }
}
