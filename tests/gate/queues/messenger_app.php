<?php
// A Symfony Messenger application with default settings. tests/cluster/redis/queues_test.sh describes its interface.

use Symfony\Component\Messenger;
use Symfony\Component\Messenger\Bridge\Redis\Transport;

ini_set('display_errors', 'stderr');
require 'Symfony/Component/Messenger/autoload.php';
require_once 'Symfony/Component/Messenger/Bridge/Redis/autoload.php';

class SendMail
{
    public function __construct(public int $number, public string $text)
    {
    }
}

$transport = new Transport\RedisTransport(Transport\Connection::fromDsn('redis://127.0.0.1:' . getenv('GATEWAY_PORT')));

if ($argv[1] === 'work') {
    $handlers = new Messenger\Handler\HandlersLocator([
        SendMail::class => [fn (SendMail $mail) => file_put_contents(getenv('DONE_FILE'), "$mail->number\n", FILE_APPEND)],
    ]);
    $bus = new Messenger\MessageBus([new Messenger\Middleware\HandleMessageMiddleware($handlers)]);
    $worker = new Messenger\Worker(['redis' => $transport], $bus);
    pcntl_async_signals(true);
    pcntl_signal(SIGTERM, fn () => $worker->stop());
    $worker->run();
    exit;
}
while (($line = fgets(STDIN)) !== false) {
    $transport->send(new Messenger\Envelope(new SendMail((int)$line, str_repeat('x', 100))));
    echo $line;
}
