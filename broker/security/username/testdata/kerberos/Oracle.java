import java.util.List;
import org.apache.kafka.common.security.kerberos.KerberosName;
import org.apache.kafka.common.security.kerberos.KerberosShortNamer;

/**
 * Prints kafka.tsv: rules, a principal, and the name that Kafka derives, or "-" for none.
 * Run: java -cp "$(compat-tests/reference/kafka classpath)" Oracle.java
 */
public class Oracle {
    public static void main(String[] args) {
        for (String rules : new String[] {
            "DEFAULT", "RULE:[1:$1]", "RULE:[2:$1]/U", "RULE:[2:$2-$1]L", "RULE:[1:$1@$0]", "RULE:[2:$1/$2],DEFAULT",
            "RULE:[1:$1@$0](.*@B\\.TEST)s/@.*///L,DEFAULT", "RULE:[2:$1@$0](kafka@A.TEST)s/.*/broker/,RULE:[1:$1]/L",
            "RULE:[1:$1](lice)", "RULE:[1:$1]s/[ae]/_/", "RULE:[1:$1]s/[ae]/_/g", "RULE:[1:$1]s/.*/x/g", "RULE:[1:$1]s/l*/-/g",
            "RULE:[1:$1]s/(.)(.*)/$2$1\\$$10/", "RULE:[1:$1]s/(?<first>.).*/${first}/U", "RULE:[2:$1;$2](^.*;host$)s/;host$//g",
            "RULE:[1:$1]()", "RULE:[3:$3]", "RULE:[1:$01x]",
        }) {
            for (String principal : new String[] {"Alice@A.TEST", "Dave@B.TEST", "kafka/host@A.TEST", "a/b/c@A.TEST"}) {
                String name;
                try {
                    name = KerberosShortNamer.fromUnparsedRules("A.TEST", List.of(rules.split(","))).shortName(KerberosName.parse(principal));
                } catch (java.io.IOException | IllegalArgumentException e) {
                    name = "-";
                }
                System.out.println(rules + "\t" + principal + "\t" + name);
            }
        }
    }
}
