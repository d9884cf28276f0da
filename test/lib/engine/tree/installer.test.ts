import { expect, test, vi } from 'vitest'
import { toVarveError } from '../../../../lib/base/errors.ts'
import { Installer, type InstallerContext } from '../../../../lib/engine/tree/installer.ts'

test.each([
  ['NOT_FOUND', /removed.*restore a backup/],
  ['IO_ERROR', /Open the database again/]
])('the error %s of the manifest stops writes with advice', async (code, advice) => {
  const cause = toVarveError(Object.assign(new Error('MANIFEST-000002'), { code }))
  const onPoison = vi.fn()
  const context = { manifest: { renew: () => Promise.reject(cause) }, begin: vi.fn(), reserveBytes: () => 0, onPoison }
  const installer = new Installer(context as unknown as InstallerContext)
  await expect(installer.install({ add: [], remove: [] }, [], [])).rejects.toThrow(advice)
  expect(onPoison).toHaveBeenCalledExactlyOnceWith(expect.objectContaining({ code: 'VARVE_POISONED', cause }))
})
