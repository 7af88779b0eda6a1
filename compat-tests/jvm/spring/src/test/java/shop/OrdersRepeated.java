package shop;

import java.util.stream.IntStream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.springframework.test.annotation.DirtiesContext;

/** Repeats the manual's example for compat-tests/fixtures/repeat, each time with a new context and a new broker. */
@DirtiesContext(classMode = DirtiesContext.ClassMode.AFTER_EACH_TEST_METHOD)
class OrdersRepeated extends OrdersTest {
    static IntStream rounds() { return IntStream.range(0, Integer.getInteger("rounds", 1)); }

    @Override
    @ParameterizedTest(name = "{index}")
    @MethodSource("rounds")
    void billsAnOrder() throws Exception { super.billsAnOrder(); }
}
