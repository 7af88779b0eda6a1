<?php

// Sends, receives and acknowledges jobs with Symfony Messenger's SQS transport, which creates its queues.

declare(strict_types=1);

require 'Symfony/Component/Messenger/autoload.php';
require_once 'Symfony/Component/Messenger/Bridge/AmazonSqs/autoload.php';

use Symfony\Component\Messenger\Bridge\AmazonSqs\Transport\AmazonSqsTransportFactory;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Transport\Serialization\PhpSerializer;

$address = substr(getenv('AWS_ENDPOINT_URL'), strlen('http://'));
$options = ['access_key' => getenv('AWS_ACCESS_KEY_ID'), 'secret_key' => getenv('AWS_SECRET_ACCESS_KEY'), 'wait_time' => 1];
$jobs = ['<a> & b+c', "caf\u{e9}", 'third'];

foreach (['jobs', 'jobs.fifo'] as $queue) {
    $transport = (new AmazonSqsTransportFactory())->createTransport("sqs://$address/$queue?sslmode=disable", $options, new PhpSerializer());
    foreach ($jobs as $job) {
        $transport->send(new Envelope((object) ['job' => $job]));
    }
    $done = [];
    while (count($done) < count($jobs)) {
        foreach ($transport->get() as $envelope) {
            $done[] = $envelope->getMessage()->job;
            $transport->ack($envelope);
        }
    }
    if ($done !== $jobs || $transport->getMessageCount() !== 0) {
        throw new RuntimeException("$queue delivered " . json_encode($done));
    }
}
