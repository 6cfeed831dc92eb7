<?php
// A Laravel application with the queue settings of a new project. tests/cluster/redis/queues_test.sh describes its interface.

use Illuminate\Contracts\Debug\ExceptionHandler;
use Illuminate\Foundation;

error_reporting(E_ALL & ~E_DEPRECATED); // Debian's Laravel is older than its PHP.
ini_set('display_errors', 'stderr');
require 'Illuminate/autoload.php';

class SendMail implements Illuminate\Contracts\Queue\ShouldQueue
{
    use Foundation\Bus\Dispatchable, Illuminate\Queue\InteractsWithQueue, Illuminate\Bus\Queueable;

    public function __construct(public int $number, public string $text)
    {
    }

    public function handle()
    {
        file_put_contents(getenv('DONE_FILE'), "$this->number\n", FILE_APPEND);
    }
}

$app = new Foundation\Application(dirname(getenv('DONE_FILE')));
$app->instance('env', 'production');
$app->instance('config', new Illuminate\Config\Repository([
    'database' => ['redis' => [
        'client' => 'phpredis',
        'options' => ['prefix' => 'laravel_database_'],
        'default' => ['host' => '127.0.0.1', 'port' => getenv('GATEWAY_PORT'), 'database' => 0],
    ]],
    'queue' => [
        'default' => 'redis',
        'connections' => ['redis' => ['driver' => 'redis', 'queue' => 'default', 'retry_after' => 90, 'block_for' => null]],
        'failed' => ['driver' => 'null'],
    ],
    'cache' => ['default' => 'array', 'stores' => ['array' => ['driver' => 'array']]],
    'logging' => ['default' => 'errors', 'channels' => ['errors' => ['driver' => 'errorlog']]],
]));
$app->singleton(ExceptionHandler::class, Foundation\Exceptions\Handler::class);
Illuminate\Support\Facades\Facade::setFacadeApplication($app);
$app->register(Illuminate\Bus\BusServiceProvider::class);
$app->register(Illuminate\Cache\CacheServiceProvider::class);
$app->register(Illuminate\Queue\QueueServiceProvider::class);
$app->register(Illuminate\Redis\RedisServiceProvider::class);
$app->boot();

if ($argv[1] === 'work') {
    $artisan = new Illuminate\Console\Application($app, $app['events'], $app->version());
    $artisan->add(new Illuminate\Queue\Console\WorkCommand($app['queue.worker'], $app['cache.store']));
    exit($artisan->run(new Symfony\Component\Console\Input\StringInput('queue:work')));
}
while (($line = fgets(STDIN)) !== false) {
    SendMail::dispatch((int)$line, str_repeat('x', 100));
    echo $line;
}
