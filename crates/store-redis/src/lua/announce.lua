-- Publishes the message ARGV[2] on the channel ARGV[1]. KEYS[1] only selects a server.
return redis.call('PUBLISH', ARGV[1], ARGV[2])
