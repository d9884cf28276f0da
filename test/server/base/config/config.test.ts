// Tests configuration files, environment variables and flags: the resulting values, and the messages for invalid ones.
import { readFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { nearest } from '../../../../lib/base/nearest.ts'
import { defaultConfig } from '../../../../server/base/config/config.ts'
import { readEnvironmentLayer, variableOf } from '../../../../server/base/config/environment.ts'
import { readFileLayer } from '../../../../server/base/config/file.ts'
import { keyNames, table } from '../../../../server/base/config/keys.ts'
import { loadConfig, parseConfig } from '../../../../server/base/config/load.ts'
import { shownSettings, yamlLines } from '../../../../server/base/config/print.ts'
import { scriptBytesForMemory } from '../../../../server/base/protocol/long-arguments.ts'
import { defaultLimits, limitsForMemory } from '../../../../server/core/connection/limits.ts'

const faultsOf = (text: string): readonly string[] => {
  const result = parseConfig(text, 'server.yaml')
  return result.ok ? [] : result.faults
}

const configOf = (text: string) => {
  const result = parseConfig(text, 'server.yaml')
  if (!result.ok) throw new Error(result.faults.join('\n'))
  return result
}

const cluster = `node:
  id: 1
  role: "leader"  # or "follower"
server:
  host: "0.0.0.0"
  port: 9000
  threads: 4
replication:
  port: 9100
peers:
  - host: "10.0.1.11"
    port: 9101
  - host: "10.0.1.12"
    port: 9102
storage:
  data_dir: "/app/data"
  cache_size: 1000
logging:
  level: "info"
`

describe('valid configurations', () => {
  test('the node itself is removed from its peers', () => {
    const peers = (text: string) => configOf(text).config.peers.map(({ host, port }) => `${host}:${port}`)
    const three = 'peers: [{host: n1, port: 9100}, {host: n2, port: 9100}, {host: n3, port: 9100}]\n'
    expect(peers(`server: {host: n2}\n${three}`)).toEqual(['n1:9100', 'n3:9100'])
    expect(peers(`server: {host: 0.0.0.0, advertise: 'n3:9000'}\n${three}`)).toEqual(['n1:9100', 'n2:9100'])
    expect(peers(`server: {host: n2}\nreplication: {port: 9101}\n${three}`)).toEqual(['n1:9100', 'n2:9100', 'n3:9100'])
    const published = "server: {host: 0.0.0.0, advertise: '127.0.0.1:9001'}\nreplication: {advertise: 'n2:9100'}\n"
    expect(peers(`${published}${three}`)).toEqual(['n1:9100', 'n3:9100'])
  })

  test('an example file of a cluster', () => {
    const { config, notes } = configOf(cluster)
    expect(config).toEqual({
      ...defaultConfig,
      node: { id: 1, role: 'leader' },
      server: { host: '0.0.0.0', port: 9000, advertise: undefined, hasTcp: true, threads: 4, insecure: false },
      replication: { port: 9100 },
      peers: [
        { host: '10.0.1.11', port: 9101 },
        { host: '10.0.1.12', port: 9102 }
      ],
      storage: { ...defaultConfig.storage, dataDir: '/app/data', cacheBytes: 4_096_000 },
      logging: defaultConfig.logging
    })
    expect(notes).toEqual(['server.yaml:17: storage.cache_size: 1000 entries are taken as 4 KiB each, 4096000 bytes.'])
  })

  test.each([
    ['node1.example:9001', { host: 'node1.example', port: 9001 }],
    ['[::1]:9001', { host: '::1', port: 9001 }],
    ['fd00::7:9001', { host: 'fd00::7', port: 9001 }]
  ])('advertised address %s', (text, advertise) => {
    expect(configOf(`server:\n  advertise: "${text}"\n`).config.server.advertise).toEqual(advertise)
  })

  test.each(['', '# nothing\n', 'node:\n', 'peers:\nserver: {}\n'])('%j gives the defaults', (text) => {
    expect(configOf(text).config).toEqual(defaultConfig)
  })

  test.each([
    ['64MiB', 64 * 2 ** 20],
    ['1.5 GiB', 1.5 * 2 ** 30],
    ['4096B', 4_096],
    ['0', 0]
  ])('cache size %s', (size, bytes) => {
    expect(configOf(`storage:\n  cache_size: ${size}\n`).config.storage.cacheBytes).toBe(bytes)
  })

  test.each(['server1.yaml'])('example file %s', (name) => {
    const text = readFileSync(new URL(`../../../../server/${name}`, import.meta.url), 'utf8')
    const { config, notes } = configOf(text)
    expect(config.server).toEqual(defaultConfig.server)
    expect(config.storage).toEqual({ ...defaultConfig.storage, cacheBytes: 64 * 2 ** 20 })
    expect(notes).toEqual([])
  })

  test('the example files of three nodes list each other as peers', () => {
    const configs = [1, 2, 3].map((id) => {
      const text = readFileSync(new URL(`../../../../examples/config/node${id}.yaml`, import.meta.url), 'utf8')
      return configOf(text).config
    })
    for (const [i, { node, server, replication, peers }] of configs.entries()) {
      expect([node.id, node.role, server.port]).toEqual([i + 1, i === 0 ? 'leader' : 'follower', 9000 + i])
      const others = configs.filter((config) => config.node.id !== node.id)
      expect(peers).toEqual(others.map((other) => ({ host: '127.0.0.1', port: other.replication.port })))
      expect(replication.port).toBe(9100 + i)
    }
    expect(new Set(configs.map(({ storage }) => storage.dataDir)).size).toBe(3)
  })

  test('every key can be set in a file and in the environment', () => {
    const samples: Readonly<Record<string, readonly [yaml: string, variable: string]>> = {
      'a text': ['"x"', 'x'],
      'a host name or an address': ['"x"', 'x'],
      'a path in the file system (only archive.url and backup.dir take the URL of a bucket)': ['"x"', 'x'],
      'a path, s3://bucket/prefix or file:///directory': ['s3://a/b', 's3://a/b'],
      's3://bucket/prefix or file:///directory': ['s3://a/b', 's3://a/b'],
      'a URL such as https://s3.example.com': ['http://127.0.0.1:1', 'http://127.0.0.1:1'],
      'URLs such as https://etcd1:2379, with a scheme and without a path or a login': ['[http://a:1]', 'http://a:1'],
      'a URL that begins with http:// or https://, without a login or a query': ['http://a/b', 'http://a/b'],
      'a region such as eu-central-1': ['auto', 'auto'],
      '32 bytes in hex or base64 (openssl rand -hex 32)': ['ab'.repeat(32), 'ab'.repeat(32)],
      'a duration such as 12h or 30d': ['90d', '90d'],
      'a text in UTF-8': ['"x"', 'x'],
      'a duration from 1s to 24d, such as 30m or 6h': ['6h', '6h'],
      'a size of at least 1MiB, such as 64MiB': ['1MiB', '1MiB'],
      'a whole number from 500 to 60000': ['2000', '2000'],
      'three octal digits such as 660': ['660', '660'],
      'true or false': ['true', 'true'],
      'letters from Ag$lshzxeKEtmdnoc that include K or E': ['Ex', 'Ex'],
      'a list': ['[{ host: a, port: 1 }]', 'a:1'],
      'host:port': ['"a:1"', 'a:1'],
      'a size with a unit such as 64MiB': ['1KiB', '1KiB'],
      'a size with a unit such as 64MiB, or a number of entries': ['1KiB', '1KiB']
    }
    for (const name of keyNames) {
      const { what } = table[name].reader
      const word = /^"(\w+)"/.exec(what)?.[1]
      const [yaml, variable] = samples[what] ?? (word === undefined ? ['7', '7'] : [word, word])
      const [section, key] = name.split('.')
      const file = readFileLayer(key === undefined ? `${section}: ${yaml}\n` : `${section}:\n  ${key}: ${yaml}\n`, 'f')
      const env = readEnvironmentLayer({ [variableOf(name)]: variable })
      expect([name, file.faults, env.faults]).toEqual([name, [], []])
      expect(file.layer.get(name)?.value).toEqual(env.layer.get(name)?.value)
    }
  })
})

describe('the environment and flags', () => {
  const load = (sources: Parameters<typeof loadConfig>[0]) => {
    const result = loadConfig(sources)
    if (!result.ok) throw new Error(result.faults.join('\n'))
    return result
  }
  const file = { name: 'server.yaml', text: cluster }

  test('variables take precedence over the file, flags over both, and each value has its source', () => {
    const env = { VARVE_SERVER_PORT: '9001', VARVE_STORAGE_CACHE_SIZE: '8MiB', VARVE_LOGGING_LEVEL: '', HOME: '/' }
    const { config, settings } = load({
      file,
      env,
      flags: { 'server.port': 0, 'http.port': 1, 'server.host': undefined }
    })
    expect(config.server).toEqual({ host: '0.0.0.0', port: 0, hasTcp: true, threads: 4, insecure: false })
    expect(config.storage.cacheBytes).toBe(8 * 2 ** 20)
    expect(config.logging.level).toBe('info')
    const origins = ['server.port', 'server.host', 'storage.cache_size', 'logging.level', 'http.port', 'http.host']
    expect(origins.map((name) => settings.get(name as 'server.port')?.origin)).toEqual([
      '--port',
      'server.yaml:5',
      'VARVE_STORAGE_CACHE_SIZE',
      'server.yaml:19',
      '--http-port',
      'default'
    ])
    expect(() => Object.assign(config.server, { port: 1 })).toThrow(TypeError)
  })

  test('texts may look like numbers, and peers are a comma-separated list', () => {
    const { config, notes } = load({
      env: { VARVE_STORAGE_DATA_DIR: '12', VARVE_PEERS: 'a:1, [::1]:2', VARVE_STORAGE_CACHE_SIZE: '10' }
    })
    expect(config.storage.dataDir).toBe('12')
    expect(config.peers).toEqual([
      { host: 'a', port: 1 },
      { host: '::1', port: 2 }
    ])
    expect(notes).toEqual(['VARVE_STORAGE_CACHE_SIZE: 10 entries are taken as 4 KiB each, 40960 bytes.'])
  })

  test('error messages of variables', () => {
    const env = {
      VARVE_SERVER_PORT: 'x',
      VARVE_SERVER_PROT: '1',
      VARVE_PEERS: 'a',
      VARVE_TLS_CLIENT_AUTH: 'maybe',
      VARVE_NATIVE_BINDING: 'else'
    }
    expect(loadConfig({ env })).toEqual({
      ok: false,
      faults: [
        'VARVE_SERVER_PORT must be a whole number from 0 to 65535, not "x".',
        'VARVE_PEERS must be host:port, separated by commas, not "a".',
        'VARVE_TLS_CLIENT_AUTH must be true or false, not "maybe".',
        'There is no variable VARVE_SERVER_PROT; did you mean VARVE_SERVER_PORT?'
      ]
    })
  })

  describe('secrets', () => {
    test('do not appear in error messages', () => {
      const inFile = faultsOf('auth:\n  password: 12345\n')
      expect(inFile).toEqual([
        'server.yaml:2: auth.password must be a text in UTF-8, not what it is: put it in quotes.'
      ])
    })

    const files: Readonly<Record<string, string>> = { '/run/password': 'hunter2\n' }
    const readSecret = (path: string) => {
      const text = files[path]
      if (text === undefined) throw new Error('ENOENT: no such file')
      return text
    }

    test('can be read from files, and the source with precedence applies', () => {
      const text = 'auth:\n  user: ada\n  password: in the file\n'
      const env = { VARVE_AUTH_PASSWORD_FILE: '/run/password' }
      const { config, settings } = load({ file: { name: 'f.yaml', text }, env, readSecret })
      const unreadable = { name: 'g.yaml', text: 'auth:\n  password_file: /nowhere\n' }
      expect(load({ file: unreadable, env, readSecret }).config.auth.password).toBe('hunter2')
      expect(load({ file: unreadable, env: { VARVE_AUTH_PASSWORD: 'x' }, readSecret }).config.auth.password).toBe('x')
      expect(config.auth).toEqual({ user: 'ada', password: 'hunter2' })
      expect(settings.get('auth.password')?.origin).toBe('VARVE_AUTH_PASSWORD_FILE')
    })

    test('an unreadable file and a secret that is set twice are errors', () => {
      const text = 'auth:\n  password: a\n  password_file: /run/password\n'
      const twice = loadConfig({ file: { name: 'f.yaml', text }, readSecret })
      const missing = loadConfig({ env: { VARVE_AUTH_PASSWORD_FILE: '/nowhere' }, readSecret })
      expect([twice, missing]).toEqual([
        { ok: false, faults: ['f.yaml:3: auth.password is given by f.yaml:2 too: leave one of them out.'] },
        {
          ok: false,
          faults: ['VARVE_AUTH_PASSWORD_FILE: auth.password_file cannot be read: ENOENT: no such file.']
        }
      ])
    })

    test('are never printed', () => {
      const loaded = load({ file: { name: 'f.yaml', text: 'auth: { user: ada, password: hunter2 }\n' } })
      expect(yamlLines(shownSettings(loaded, false))).toEqual([
        'auth:',
        '  user: "ada"      # f.yaml:1',
        '  password: "***"  # f.yaml:1'
      ])
    })
  })

  test('the printed configuration can be loaded again', () => {
    const loaded = load({ file, env: { VARVE_STORAGE_DISK_RESERVE: '1GiB', VARVE_LIMITS_LINE: '64KiB' } })
    const printed = yamlLines(shownSettings(loaded, true)).join('\n')
    expect(configOf(printed).config).toEqual(loaded.config)
  })
})

describe('invalid configurations', () => {
  test.each<readonly [string, readonly string[]]>([
    ['server:\n  prot: 9000\n', ['server.yaml:2: there is no key server.prot; did you mean port?']],
    ['sever:\n  port: 9000\n', ['server.yaml:1: there is no key sever; did you mean server?']],
    ['storage:\n  dataDir: x\n', ['server.yaml:2: there is no key storage.dataDir; did you mean data_dir?']],
    ['logging:\n  zzzzzzzz: x\n', ['server.yaml:2: there is no key logging.zzzzzzzz; there are level, format.']],
    ['server:\n  port: 65536\n', ['server.yaml:2: server.port must be a whole number from 0 to 65535, not 65536.']],
    ['server:\n  port: "90x0"\n', ['server.yaml:2: server.port must be a whole number from 0 to 65535, not "90x0".']],
    ['server:\n  host:\n', ['server.yaml:2: server.host must be a host name or an address, not null.']],
    ['server:\n  advertise: a\n', ['server.yaml:2: server.advertise must be host:port, not "a".']],
    ['server:\n  advertise: "a:0"\n', ['server.yaml:2: server.advertise must be host:port, not "a:0".']],
    ['server:\n  advertise: "::1:9000 "\n', ['server.yaml:2: server.advertise must be host:port, not "::1:9000 ".']],
    ['node:\n  role: boss\n', ['server.yaml:2: node.role must be "leader" or "follower", not "boss".']],
    ['node: 7\n', ['server.yaml:1: node must be a map, not 7.']],
    ['- a\n', ['server.yaml:1: the file must be a map, not a list.']],
    ['peers: 3\n', ['server.yaml:1: peers must be a list, not 3.']],
    ['peers:\n  - host: a\n', ['server.yaml:2: peers[0] needs a host and a port.']],
    [
      'peers:\n  - host: a\n    port: x\n',
      ['server.yaml:3: peers[0].port must be a whole number from 0 to 65535, not "x".']
    ],
    [
      'storage:\n  cache_size: 64MB\n',
      [
        'server.yaml:2: storage.cache_size must be a size with a unit such as 64MiB, or a number of entries, not "64MB".'
      ]
    ],
    [
      'server:\n  port: x\n  thread: 4\nlogging:\n  level: loud\n',
      [
        'server.yaml:2: server.port must be a whole number from 0 to 65535, not "x".',
        'server.yaml:3: there is no key server.thread; did you mean threads?',
        'server.yaml:5: logging.level must be "debug" or "info" or "warn" or "error", not "loud".'
      ]
    ],
    [
      'constructor: 1\n',
      [
        'server.yaml:1: there is no key constructor; there are node, server, replication, peers, cluster, shards, storage, backup, archive, logging, http, auth, tls, limits.'
      ]
    ]
  ])('%j', (text, faults) => {
    expect(faultsOf(text)).toEqual(faults)
  })

  test('invalid YAML is reported with its line', () => {
    expect(faultsOf('server:\n  port: [1\n')[0]).toMatch(/^server\.yaml:\d: /)
    expect(faultsOf('a: 1\na: 2\n')[0]).toMatch(/^server\.yaml:2: /)
  })
})

test('the manual states the defaults of the limits that the server uses', () => {
  const units: Readonly<Record<string, number>> = { MiB: 2 ** 20, GiB: 2 ** 30 }
  const stated = keyNames
    .filter((name) => name.startsWith('limits.'))
    .map((name) => {
      const [, digits = '', unit = ''] =
        /default: (?:1\/\d+ of the memory, at most )?(\d[\d ]*)(MiB|GiB)?/.exec(table[name].summary) ?? []
      return [name, Number(digits.replaceAll(' ', '')) * (units[unit] ?? 1)]
    })
  const largest = limitsForMemory(2 ** 40)
  expect(Object.fromEntries(stated)).toEqual({
    'limits.connections': defaultLimits.connectionsMax,
    'limits.line': defaultLimits.lineBytesMax,
    'limits.bulk': largest.bulkBytesMax,
    'limits.arguments': largest.argumentsMax,
    'limits.request': largest.requestBytesMax,
    'limits.input': largest.inputBytesTotalMax,
    'limits.output': largest.outputBytesTotalMax,
    'limits.subscriber': defaultLimits.pushedBytesMax,
    'limits.cursors': defaultLimits.cursorsMax,
    'limits.tracking_prefixes': defaultLimits.prefixesMax,
    'limits.handshake_ms': defaultLimits.handshakeMs,
    'limits.request_ms': defaultLimits.requestMs,
    'limits.stalled_ms': defaultLimits.stalledMs,
    'limits.idle_ms': defaultLimits.idleMs,
    'limits.tcp_keepalive': defaultLimits.keepAliveSeconds,
    'limits.script_memory': scriptBytesForMemory(2 ** 40),
    'limits.script_hot_runs': defaultLimits.scriptHotRuns,
    'limits.script_ms': defaultLimits.scriptMs
  })
})

test('the nearest known word is suggested', () => {
  const words = ['host', 'port', 'threads']
  expect(nearest('prot', words)).toBe('port')
  expect(nearest('Thread', words)).toBe('threads')
  expect(nearest('hots', words)).toBe('host')
  expect(nearest('zebra', words)).toBeUndefined()
})
