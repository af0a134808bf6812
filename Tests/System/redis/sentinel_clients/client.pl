# client.pl Redis|Redis::Fast write|listen NAME PORT...: see test_sentinel_libraries.py.
use strict;
use warnings;
use Redis;
use Redis::Fast;
use Time::HiRes qw(sleep);

my ($library, $role, $name, @ports) = @ARGV;
$| = 1;
while (1) {
  eval {
    # Both libraries give up at a sentinel that is frozen.
    my $redis = $library->new(
      sentinels => ["127.0.0.1:$ports[rand @ports]"], service => $name, cnx_timeout => 2,
      read_timeout => 2, sentinels_cnx_timeout => 1, sentinels_read_timeout => 1);
    while ($role eq "write") {
      $redis->get("count");
      $redis->publish($library, my $count = $redis->incr("count"));
      print "$count\n";
      sleep 0.2;
    }
    $redis->subscribe($library, sub { print "$_[0]\n" });
    $redis->wait_for_messages(2);
  };
  warn $@ if $@;
  sleep 0.2;
}
