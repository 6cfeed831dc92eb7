# A Sidekiq application with default settings. tests/cluster/redis/queues_test.sh describes its interface.
ENV['REDIS_URL'] = "redis://127.0.0.1:#{ENV.fetch('GATEWAY_PORT')}/0"
require 'sidekiq'

class SendMail
  include Sidekiq::Worker

  def perform(number, _text)
    File.write(ENV.fetch('DONE_FILE'), "#{number}\n", mode: 'a')
  end
end

return if Sidekiq.server?

exec('sidekiq', '--require', File.expand_path(__FILE__)) if ARGV[0] == 'work'

$stdout.sync = true
$stdin.each_line do |line|
  SendMail.perform_async(line.to_i, 'x' * 100)
  puts line
end
