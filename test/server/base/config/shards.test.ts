// The keys of the section `shards`, as people type them.
import { expect, test } from 'vitest'
import { loadConfig } from '../../../../server/base/config/load.ts'

function etcdOf(keys: string, env = {}): unknown {
  const result = loadConfig({ file: { name: 'f', text: `shards: { ${keys} }` }, env })
  return result.ok ? result.config.shards.etcd : result.faults.join()
}

test('there is no default endpoint, and slashes, spaces and commas at the end do not matter', () => {
  expect(etcdOf('')).toEqual({ endpoints: [], prefix: '/varve/' })
  const expected = { endpoints: ['http://a:2379', 'https://[::1]:2379'], prefix: '/x/' }
  expect(etcdOf('etcd_prefix: /x/, etcd_endpoints: ["http://a:2379/", "https://[::1]:2379"]')).toEqual(expected)
  expect(etcdOf('etcd_prefix: /x', { VARVE_SHARDS_ETCD_ENDPOINTS: 'http://a:2379, https://[::1]:2379,' })).toEqual(
    expected
  )
})

test.each([
  ['etcd_endpoints: ["a:2379"]', 'with a scheme'],
  ['etcd_endpoints: "http://user:secret@a:2379"', 'not "http://***@a:2379"'],
  ['etcd_password_file: p', 'needs shards.etcd_user'],
  ['etcd_cert: c', 'needs shards.etcd_key'],
  ['etcd_endpoints: "http://a:2379", etcd_ca: c', 'begin with https://']
])('%s is refused', (keys, fault) => {
  expect(etcdOf(keys)).toContain(fault)
})
