// A program with StackExchange.Redis:  dotnet counter.dll <mode> <port>...
// For each key on stdin it calls INCR, and MGET with a key of another slot. It prints the key with both results or the
// error as JSON.
using System;
using System.Linq;
using System.Text.Json;
using System.Threading.Tasks;
using StackExchange.Redis;

var addresses = string.Join(",", args.Skip(1).Select(port => $"127.0.0.1:{port}"));
var settings = args[0] switch
{
    "plain" => $"{addresses},configCheckSeconds=1",
    // As for a user that is no administrator.
    "no-config" => $"{addresses},configCheckSeconds=1,$CONFIG=",
    "sentinel" => $"{addresses},serviceName=varve",
    _ => throw new ArgumentException($"unknown mode {args[0]}"),
};
var database = ConnectionMultiplexer.Connect(settings).GetDatabase();

async Task Step(string key)
{
    object result;
    try
    {
        var count = await database.StringIncrementAsync(key);
        var values = await database.StringGetAsync([key, $"{key}:other"]);
        result = new[] { count, (long)values[0] };
    }
    catch (Exception error)
    {
        result = error.Message;
    }
    Console.WriteLine(JsonSerializer.Serialize(new[] { key, result }));
}

while (Console.ReadLine() is { } key) _ = Step(key);
