# Jobs for Sidekiq. As a program, it adds some, and prints what became of them.
require_relative 'settings'
require 'sidekiq/api'
require 'sidekiq/scheduled'

class Note
  include Sidekiq::Worker

  def perform(text)
    Sidekiq.redis { |redis| redis.rpush('notes', text) }
  end
end

class Fail
  include Sidekiq::Worker
  sidekiq_options retry: 1, queue: 'other'
  sidekiq_retry_in { 3600 }

  def perform
    raise 'no luck'
  end
end

def wait_until
  sleep 0.02 until yield
end

def note
  Sidekiq.redis { |redis| redis.blpop('notes', timeout: 0).last }
end

if $PROGRAM_NAME == __FILE__
  Note.perform_async('Grüße')
  first = note
  Sidekiq::Client.push_bulk('class' => Note, 'args' => (1..50).map { |n| [n] })
  sum = Array.new(50) { note.to_i }.sum

  Note.perform_in(3600, 'late')
  Note.perform_in(0.1, 'soon')
  # The worker's own poller begins only after 10 seconds.
  wait_until { Sidekiq::Scheduled::Enq.new.enqueue_jobs && Sidekiq::ScheduledSet.new.size == 1 }
  due = note

  Fail.perform_async
  wait_until { Sidekiq::RetrySet.new.size == 1 }
  Sidekiq::RetrySet.new.first.add_to_queue
  wait_until { Sidekiq::DeadSet.new.size == 1 && Sidekiq::Stats.new.processes_size == 1 }

  puts JSON.generate(
    first: first, sum: sum, due: due, scheduled: Sidekiq::ScheduledSet.new.map(&:args),
    dead: Sidekiq::DeadSet.new.map { |job| job['error_message'] }, enqueued: Sidekiq::Stats.new.enqueued
  )
end
