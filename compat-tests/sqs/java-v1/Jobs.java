import com.amazonaws.auth.EnvironmentVariableCredentialsProvider;
import com.amazonaws.client.builder.AwsClientBuilder.EndpointConfiguration;
import com.amazonaws.services.sqs.AmazonSQS;
import com.amazonaws.services.sqs.AmazonSQSClientBuilder;
import com.amazonaws.services.sqs.model.Message;
import com.amazonaws.services.sqs.model.MessageAttributeValue;
import com.amazonaws.services.sqs.model.QueueDoesNotExistException;
import com.amazonaws.services.sqs.model.ReceiveMessageRequest;
import com.amazonaws.services.sqs.model.SendMessageRequest;
import java.nio.ByteBuffer;

/** Sends and receives with version 1 of the Java SDK, which checks the digests of bodies and attributes. */
public class Jobs {
    public static void main(String[] args) {
        AmazonSQS sqs = AmazonSQSClientBuilder.standard()
            .withEndpointConfiguration(new EndpointConfiguration(System.getenv("AWS_ENDPOINT_URL"), System.getenv("AWS_REGION")))
            .withCredentials(new EnvironmentVariableCredentialsProvider())
            .build();
        String url = sqs.createQueue("jobs").getQueueUrl();
        String body = "<a> & b+c \u00e9\r\n";
        MessageAttributeValue raw = new MessageAttributeValue().withDataType("Binary").withBinaryValue(ByteBuffer.wrap(new byte[] {0, -1}));
        sqs.sendMessage(new SendMessageRequest(url, body).addMessageAttributesEntry("raw", raw));
        Message got = sqs.receiveMessage(new ReceiveMessageRequest(url).withWaitTimeSeconds(20).withMessageAttributeNames("All")).getMessages().get(0);
        if (!got.getBody().equals(body) || got.getMessageAttributes().get("raw").getBinaryValue().get(1) != -1) {
            throw new AssertionError(got);
        }
        sqs.deleteMessage(url, got.getReceiptHandle());
        sqs.deleteQueue(url);
        try {
            sqs.getQueueUrl("jobs");
            throw new AssertionError("found a queue that was deleted");
        } catch (QueueDoesNotExistException expected) {
            sqs.shutdown();
        }
    }
}
