// The numbers that sources and workspaces have for the spaces after the 16 databases.

/** Decisions reach the system space under this number. Clients cannot select it. */
export const systemDatabase = 16

/** The entries of the index with this id. */
export const indexSpaceOf = (id: number): number => systemDatabase + id
