# Runs one unit of Redis' tests against a server that is already running, with the helpers of those tests.
#
#   tclsh driver.tcl <port> <unit> <varve or redis>
#
# The working directory holds Redis' folder `tests`. Each event is a line on the standard output: "@", its kind, and its
# fields in hexadecimal. The events `start`, `stop`, `restart` and `wipe` concern servers. When that is done, a line on the standard
# input has the port of the newest server.

namespace eval suite {
  variable port {} unit {} server {}
  lassign $::argv port unit server
  # The number of tests that are running; a test may contain others.
  variable depth 0
  # The command at which the running test was skipped.
  variable cut {}
  variable outcome {}
  # The encoding that the running test has expected under its newer name.
  variable renamed {}
  # For each connection, the version of RESP that it has chosen, and whether it reads replies line by line.
  variable modes {}
  # Each block of these units gets a server of its own, so that their tests with the tag external:skip can run.
  variable ownsServers [expr {$unit in {type/hash-field-expire dump pubsubshard limits info auth acl acl-v2}}]
  # The subcommands of DEBUG that varve needs no counterpart for.
  variable ignored {LOG QUICKLIST-PACKED-THRESHOLD}
  # Many tests of field expiry turn the background removal off, and most of them also hold while it runs.
  if {$unit in {type/hash-field-expire pubsub}} { lappend ignored SET-ACTIVE-EXPIRE }
}

proc suite::emit {kind args} {
  puts "@$kind [lmap field $args {binary encode hex [encoding convertto utf-8 [string range $field 0 1999]]}]"
  flush stdout
}

# Defines the helpers, without the main program at the end of their file.
set argv [list --host 127.0.0.1 --port $suite::port --durable --tags -needs:repl]
set file [open tests/test_helper.tcl]
set text [read $file]
close $file
eval [string range $text 0 [string last "\nif \{\$::client\}" $text]]
unset file text
set ::test_server_fd {}

proc send_data_packet {fd status data {elapsed 0}} {
  if {$status in {ok err ignore}} { set suite::outcome [list $status $data] }
}

# Calls `body` with the variable `client`, a connection of its own.
proc suite::connected {body} {
  upvar 1 client client
  set client [redis 127.0.0.1 $suite::port]
  try { uplevel 1 $body } finally { $client close }
}

# The parameters and the keys. A server that is busy with a script tells neither.
proc suite::state {} {
  set state {}
  catch {
    connected {
      $client select 9
      set state [dict create config [$client config get *] keys [$client keys *]]
    }
  }
  return $state
}

proc suite::restoreConfig {state} {
  if {$state eq {}} return
  connected {
    set config [$client config get *]
    dict for {name value} [dict get $state config] {
      if {[dict get $config $name] ne $value} { catch {$client config set $name $value} }
    }
  }
}

proc suite::control {event} {
  emit $event
  set ::port [set suite::port [gets stdin]]
}

if {$suite::ownsServers} {
  rename tags_acceptable suite::acceptable
  proc tags_acceptable {tags message} {
    tailcall suite::acceptable [lsearch -all -inline -not -exact $tags external:skip] $message
  }

  rename run_external_server_test suite::runBlock
  proc run_external_server_test {code overrides} {
    suite::control start
    set tags $::tags
    # An error in a block within a test is that of the test.
    set ::durable [expr {$suite::depth == 0}]
    try { uplevel 1 [list suite::runBlock $code $overrides] } on error {message options} {
      [dict get [lpop ::servers] client] close
      return -options $options $message
    } finally {
      set ::durable 1
      set ::tags $tags
      suite::control stop
    }
  }

  # The helpers take the first server, which is right only while all blocks share one.
  proc lpop {name} {
    upvar 1 $name list
    set last [lindex $list end]
    set list [lrange $list 0 end-1]
    return $last
  }
}

# Gives the clients of the enclosing blocks new sockets, which are in no transaction and subscribed to nothing.
proc suite::renewClients {modes} {
  foreach server $::servers {
    set client [dict get $server client]
    regexp {\d+$} $client id
    if {![info exists ::redis::fd($id)]} {
      reconnect
      continue
    }
    catch {close $::redis::fd($id)}
    set ::redis::fd($id) {}
    $client deferred 0
    $client readraw 0
    $client select 9
    set suite::modes [dict remove $suite::modes $id]
    foreach method {hello readraw} {
      if {[dict exists $modes $id $method]} { $client $method [dict get $modes $id $method] }
    }
  }
}

# Removes what a test that has ended early would have removed at its end: connections, scripts, a pause, parameters and keys.
# It keeps the clients in `shared`, which later tests use.
proc suite::recover {before modes lastId channels shared code} {
  set kept [concat $shared [lmap server $::servers {dict get $server client}]]
  foreach channel [chan names sock*] {
    if {$channel ni $channels && $channel ni [dict values [array get ::redis::fd]]} { close $channel }
  }
  # A user that the test has added would lock out all later tests.
  if {[catch {connected { $client ping }} error] && [string match NOAUTH* $error]} { control wipe }
  foreach id [array names ::redis::fd] {
    if {$id <= $lastId || "::redis::redisHandle$id" in $kept} continue
    # A later test may use the client, which then connects again.
    catch {close $::redis::fd($id)}
    set ::redis::fd($id) {}
  }
  catch {connected { foreach kind {script function} { catch {$client $kind kill} } }}
  catch {connected { $client client unpause }}
  for {set tries 0} {[set now [state]] eq {} && $tries < 20} {incr tries} { after 100 }
  if {$now eq {}} { control restart }
  restoreConfig $before
  renewClients $modes
  if {[regexp {\sr (flushdb|flushall)\s*$} $code - flush]} { r $flush }
  if {$before eq {} || $now eq {}} return
  foreach key [dict get $before keys] { set existed($key) 1 }
  foreach key [dict get $now keys] { if {![info exists existed($key)]} { r del $key } }
}

# The variables of the calling test's block that hold an open client.
proc suite::clientVariables {} {
  lmap name [uplevel 2 {info vars}] {
    if {[catch {uplevel 2 [list set $name]} value] || ![string match ::redis::redisHandle* $value]} continue
    if {[info commands $value] eq {}} continue
    set name
  }
}

rename test suite::test
proc test {name code {pattern undefined} {tags {}}} {
  if {[string match *get_child_pid* $code]} { return [suite::emit skipped $name "needs a child process of Redis"] }
  if {[string match *aof_path* $code]} { return [suite::emit skipped $name "reads the append-only file of Redis"] }
  # In these units, the tag of a single test stands for a restart or a parameter.
  if {[string match type/stream* $suite::unit]} { set tags [lsearch -all -inline -not -exact $tags external:skip] }
  suite::emit begin $name
  incr suite::depth
  set before [suite::state]
  set lastId $::redis::id
  set channels [chan names sock*]
  set variables [suite::clientVariables]
  set modes $suite::modes
  set suite::cut {}
  set suite::renamed {}
  uplevel 1 [list suite::test $name $code $pattern $tags]
  lassign $suite::outcome status text
  if {$suite::cut ne {}} {
    suite::emit skipped $name $suite::cut
  } elseif {$status eq "ok" && $suite::renamed ne {}} {
    suite::emit renamed $name $suite::renamed
  } else {
    switch $status {
      ok { suite::emit passed $name }
      ignore { suite::emit skipped $name [string range $text [string length "$name: "] end] }
      err { suite::emit failed $name [suite::messageOf $text] }
    }
  }
  if {$status eq "err" || $suite::cut ne {}} {
    set shared {}
    foreach variable $variables { catch {lappend shared [uplevel 1 [list set $variable]]} }
    suite::recover $before $modes $lastId $channels $shared $code
  }
  set suite::cut {}
  incr suite::depth -1
  return
}

# The helpers give the test's name, then the message without its first ten characters, then the trace of an error.
proc suite::messageOf {text} {
  set lines [split $text \n]
  set trace [lsearch -regexp $lines {^    (while executing|invoked from within)}]
  if {$trace > 2} { return [string trim [join [lrange $lines $trace-1 $trace+1]]] }
  regsub { ?\(context: .*} [join [lrange $lines 1 end]] {}
}

# Reports the tests of a block that is left out, and an error that ends a block.
proc suite::block {command options code} {
  set suite::outcome {}
  set tests [list $::num_tests [expr {$::num_aborted + 1}]]
  set failed [llength $::tests_failed]
  uplevel 2 [list $command $options $code]
  lassign $suite::outcome status text
  if {$status eq "ignore" && $tests eq [list $::num_tests $::num_aborted] && ![string match "*: Tag: *" $text]} {
    foreach {- name} [regexp -all -inline -line {^\s*test\s+(.*)$} $code] { emit skipped $name $text }
  } elseif {[llength $::tests_failed] > $failed && ![regexp { in tests/\S+\.tcl$} [lindex $::tests_failed end 0]]} {
    emit failed "(the rest of a block)" [lindex $::tests_failed end 1]
    set ::tests_failed [lrange $::tests_failed 0 end-1]
  }
}

rename start_server suite::start_server
proc start_server {options code} { suite::block suite::start_server $options $code }
rename tags suite::tags
proc tags {options code} { suite::block suite::tags $options $code }

proc start_cluster {masters replicas options code args} {
  foreach {- name} [regexp -all -inline -line {^\s*test\s+(.*)$} $code] { suite::emit skipped $name "needs the cluster bus of Redis" }
}

proc suite::cutShort {command} {
  if {$suite::cut eq {}} { set suite::cut $command }
  error "the server has no $command"
}

proc attach_to_replication_stream {} { suite::cutShort SYNC }
proc attach_to_replication_stream_on_connection {connection} { suite::cutShort SYNC }
proc restart_server {args} { r debug reload }

# varve names encodings as Redis 7.0 does. A test that expects the newer name goes on, so that its other checks count.
proc assert_encoding {expected key} {
  set actual [r object encoding $key]
  if {[string match $expected $actual]} return
  if {[list [r type $key] $expected $actual] ni {{list listpack quicklist} {set listpack hashtable} {hash listpackex listpack}}} {
    assert_match $expected $actual
  }
  set suite::renamed "$actual instead of $expected"
  # The result of the last command in a test is compared too.
  return
}

# The content of a key, in an order that does not depend on how it is stored.
proc suite::contentOf {client key} {
  switch [set type [$client type $key]] {
    string { set content [$client get $key] }
    list { set content [$client lrange $key 0 -1] }
    set { set content [lsort [$client smembers $key]] }
    hash { set content [lsort -stride 2 [$client hgetall $key]] }
    zset { set content [$client zrange $key 0 -1 withscores] }
    default { set content {} }
  }
  list $type $content [expr {[$client pexpiretime $key] > 0}]
}

# Redis skips the same tests as varve, so that their totals can be compared.
proc suite::checkDebug {subcommand args} {
  set name [string toupper $subcommand]
  if {$name ni $suite::ignored && $name ni {DIGEST-VALUE DIGEST RELOAD LOADAOF}} { cutShort "DEBUG $name" }
  if {$name eq "RELOAD" && $args ne {}} { cutShort "DEBUG RELOAD $args" }
}

# varve has no DEBUG. This does the counterpart of a subcommand outside of the server.
proc suite::debug {client subcommand args} {
  if {[string toupper $subcommand] in $suite::ignored} { return OK }
  switch [string tolower $subcommand] {
    digest-value { return [lmap key $args {contentOf $client $key}] }
    digest { return [lmap key [lsort [$client keys *]] {list $key [contentOf $client $key]}] }
    reload - loadaof {
      set before [state]
      control restart
      restoreConfig $before
      renewClients $suite::modes
      return OK
    }
  }
}

# Whether the request only prepares the files of Redis for a restart. varve's log needs none of that.
proc suite::preparesRestart {name words} {
  if {$name eq "BGREWRITEAOF" || ($name eq "SAVE" && [string match type/* $suite::unit])} { return 1 }
  expr {$name eq "CONFIG" && [string equal -nocase [lindex $words 0] set] && [lindex $words 1] in {aof-use-rdb-preamble appendfsync appendonly}}
}

# A test is skipped at its first command that needs the internals of Redis. Between tests, an error would end the whole
# block, so it is only reported.
rename ::redis::__dispatch__ ::redis::dispatch
proc ::redis::__dispatch__ {id method args} {
  set name [string toupper $method]
  set code [catch {
    if {$name in {EVAL FUNCTION} && [regexp -nocase {redis\.p?call\(\s*['"]debug['"]} $args]} { suite::cutShort DEBUG }
    # These would make the server connect to an address that the test has made up.
    if {$name in {REPLICAOF SLAVEOF}} { suite::cutShort $name }
    if {$name eq "DEBUG"} { suite::checkDebug {*}$args }
    if {$name eq "DEBUG" && $suite::server eq "varve"} {
      suite::debug ::redis::redisHandle$id {*}$args
    } elseif {$suite::server eq "varve" && [suite::preparesRestart $name $args]} {
      string cat OK
    } else {
      ::redis::dispatch $id $method {*}$args
    }
  } reply]
  if {$code == 0 && $name in {HELLO READRAW} && [llength $args] > 0} {
    dict set suite::modes $id [string tolower $name] [lindex $args 0]
  }
  # With this parameter, the tests find out whether the server takes values of gigabytes.
  if {$code != 1 || $suite::depth > 0 || "proto-max-bulk-len" in $args} { return -code $code $reply }
  if {$suite::cut eq {}} { suite::emit failed "(between tests) $method [lrange $args 0 1]" $reply }
  set suite::cut {}
}

set ::curfile tests/unit/$suite::unit.tcl
source $::curfile
suite::emit end
