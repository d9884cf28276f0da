// An import takes the documents of Redis' search module, but not its indexes.

export const searchIndexesNote =
  'Search indexes are not imported. If the source has any, run their FT.CREATE again. ' +
  'Unlike in Redis, an index ON JSON then also covers strings with JSON text, and FT.DROPINDEX DD deletes those under its PREFIX.'

/** The types under which RediSearch and valkey-search store their declarations in an RDB file. */
export const isSearchModule = (type: string | undefined): boolean => type === 'ft_index0' || type === 'Vk-Search'

/** These change no key. Redis logs some in an internal form, such as FT._CREATEIFNX. */
export const isIndexCommand = (name: string): boolean => /^_?FT\._?(CREATE|ALTER|DROP|ALIAS|SYN|DICT|CONFIG)/.test(name)
