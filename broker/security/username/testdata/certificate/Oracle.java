import java.util.HexFormat;
import javax.security.auth.x500.X500Principal;
import org.apache.kafka.common.security.ssl.SslPrincipalMapper;

/**
 * Prints kafka.tsv: rules, a subject in DER, and the name that Kafka derives, or "-" for none.
 * Run: java -Dfile.encoding=UTF-8 -cp "$(compat-tests/reference/kafka classpath)" Oracle.java
 */
public class Oracle {
    static void print(String rules, String subject) {
        byte[] der = new X500Principal(subject).getEncoded();
        String name;
        try {
            name = SslPrincipalMapper.fromRules(rules).getName(new X500Principal(der).getName());
        } catch (java.io.IOException e) {
            name = "-";
        }
        System.out.println(rules + "\t" + HexFormat.of().formatHex(der) + "\t" + name);
    }

    public static void main(String[] args) {
        for (String subject : new String[] {
            "CN=a, OU=b, OU=c, O=d, L=e, ST=f, C=US", "C=US, O=d, CN=a", "UID=a+CN=b, DC=example, DC=org, STREET=s",
            "EMAILADDRESS=a@example.org, SERIALNUMBER=1, CN=a", "CN=a\\,OU\\=b\\+\\<\\>\\;\\#\\\"\\\\", "CN=\\ \\ a b\\ , O=x",
            "CN=Zo\\C3\\AB", "CN=a\\00b", "CN=#120131", "CN=#020101",
        }) {
            print("DEFAULT", subject);
        }
        for (String rules : new String[] {
            "", "RULE:^CN=(.*?),OU=Apps$/$1/", "RULE:^CN=(.*?),OU=(.*?)$/$1@$2/L", "RULE:^CN=(x)$/$1/ , RULE:^.*[Oo][Uu]=([a-zA-Z]*).*$/$1/U,DEFAULT,",
            "RULE:CN=(.*?),.*/$1_x/", "RULE:CN=(.*?)/$1/", "RULE:.*/x/", "RULE:^.*$/x/", "RULE:(.*)/<$1>/", "RULE:CN=(\\w{1,9}).*/$10 $2 $0 \\$1/",
            "RULE:CN=(?<n>[^,]+).*/${n}/", "RULE:^CN=(.*)\\/(.*)$/$2\\/$1/", "RULE:Alice/x/", "RULE:(?i)cn=(a)(z)?.*/$1$2/",
        }) {
            print(rules, "CN=Alice,OU=Apps");
            print(rules, "CN=a/b");
        }
    }
}
