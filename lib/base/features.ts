// The table of the features that earlier releases lack, with the format version and the cluster version that each needs.
// All other code takes these numbers from here. They are stored and sent, so the numbers of a released row never change.
// docs/internals/files.md says how to add a format or a cluster version.

export interface Feature {
  /** The format version that a directory needs for it; 1 if every release can open a directory that has used it. */
  readonly format: number
  /** The cluster version that turns it on. */
  readonly clusterVersion: number
}

export const features = {
  // Every member that serves clients has these. Their rows tell what older stored data can contain.
  valueFilesAndCompression: { format: 2, clusterVersion: 2 },
  collections: { format: 3, clusterVersion: 3 },
  indexes: { format: 1, clusterVersion: 5 },
  /** Also the indexes with a schema, which FT.CREATE declares. */
  hashAndVectorIndexes: { format: 4, clusterVersion: 5 },
  fieldExpiry: { format: 4, clusterVersion: 5 },
  /** Two integers in a unique index that round to the same float. */
  neighbours: { format: 5, clusterVersion: 6 },

  // A cluster of version 7 refuses these until its upgrade is finalized.
  /** Index entries for null and absent fields. */
  storedNulls: { format: 6, clusterVersion: 8 },
  /** Users that may write or administer without the roles before that. */
  partialRoles: { format: 1, clusterVersion: 8 }
} as const

/** The format version of a manifest or catalogue. */
export type Format = (typeof features)[keyof typeof features]['format']

export const firstFormat = 1
export const newestFormat = 6
export const firstClusterVersion = 1
export const newestClusterVersion = 8

/**
 * Whether a cluster or a member with this cluster version has the feature. It is true without a version: a single server
 * has all features, and a member counts as new until its first handshake.
 */
export const supports = (clusterVersion: number | undefined, feature: Feature): boolean =>
  clusterVersion === undefined || clusterVersion >= feature.clusterVersion
