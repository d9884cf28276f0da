// The Redis commands that varve does not support. Knowing their names allows an error that says why.

const byType: Readonly<Record<string, string>> = {
  'expiry of hash fields':
    'HEXPIRE HEXPIREAT HPEXPIRE HPEXPIREAT HEXPIRETIME HPEXPIRETIME HTTL HPTTL HPERSIST HGETEX HSETEX',
  bitmaps: 'SETBIT GETBIT BITCOUNT BITPOS BITOP BITFIELD BITFIELD_RO'
}

const typeOf: ReadonlyMap<string, string> = new Map(
  Object.entries(byType).flatMap(([type, names]) => names.split(' ').map((name) => [name, type] as const))
)

/** Why the command is refused, or undefined if it is none of these. */
export function otherTypeFault(name: string): string | undefined {
  const type = typeOf.get(name)
  return type === undefined ? undefined : `${name} is not supported, because varve has no ${type}`
}
