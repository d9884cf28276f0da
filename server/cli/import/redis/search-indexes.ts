// An import takes the documents of Redis' search module, but not its indexes.

export const searchIndexesNote = 'Search indexes are not imported. If the source has any, run their FT.CREATE again.'

/** The types under which RediSearch and valkey-search store their declarations in an RDB file. */
export const isSearchModule = (type: string | undefined): boolean => type === 'ft_index0' || type === 'Vk-Search'

/** These change no key. Redis logs some in an internal form, such as FT._CREATEIFNX. */
export const isIndexCommand = (name: string): boolean => /^_?FT\._?(CREATE|ALTER|DROP|ALIAS|SYN|DICT|CONFIG)/.test(name)
