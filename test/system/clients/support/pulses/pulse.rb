# Adds jobs to Sidekiq. For each that a worker has done, it prints when that was added, as pulse.mjs does.
require_relative 'sidekiq_jobs'

$stdout.sync = true
loop do
  begin
    Note.perform_async(Process.clock_gettime(Process::CLOCK_MONOTONIC, :millisecond))
    while (began_ms = Sidekiq.redis { |redis| redis.lpop('notes') })
      puts "began #{began_ms}"
    end
  rescue StandardError => e
    warn e.inspect
  end
  sleep 0.2
end
