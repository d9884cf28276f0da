// The options of a configuration that a database stores.
import type { ServerConfig } from './config.ts'
import type { Effective } from './load.ts'

/** A key that is not set is left out, so that the stored value stays in force. */
export function storedOptionsOf({ config, settings }: Effective): {
  compression?: ServerConfig['storage']['compression']
  historyBytes?: number
  logExpiries?: boolean
} {
  const { compression, historyBytes, logExpiries = false } = config.storage
  const isSet = (key: 'storage.compression' | 'storage.log_expiries'): boolean =>
    settings.get(key)?.origin !== 'default'
  return {
    ...(isSet('storage.compression') && { compression }),
    ...(historyBytes !== undefined && { historyBytes }),
    ...(isSet('storage.log_expiries') && { logExpiries })
  }
}
