// The secrets without which a server leaves its data open. A variable or a program that names one must give it a value.
// The readers refuse an empty one in a file.

/** What is lacking without each secret. */
export const lacks = {
  'auth.password': 'there is no password for the administrator',
  'storage.encryption_key': 'there is no key to encrypt the data',
  'archive.encryption_key': 'there is no key for the bucket'
} as const

export type Protection = keyof typeof lacks

export interface EmptySecret {
  readonly secret: Protection
  /** The error if no other source gives the secret. */
  readonly fault: string
}

interface Emptiness {
  /** For example `VARVE_AUTH_PASSWORD is empty`. */
  readonly clause: string
  /** For example `unset it`. */
  readonly removal: string
}

/** `check` is called for each secret and for its file, and returns undefined unless the source names it without a value. */
export const emptySecrets = (
  check: (name: Protection | `${Protection}_file`) => Emptiness | undefined
): EmptySecret[] =>
  (Object.keys(lacks) as Protection[]).flatMap((secret) =>
    [check(secret), check(`${secret}_file`)].flatMap((empty) =>
      empty === undefined
        ? []
        : {
            secret,
            fault: `${empty.clause}, so ${lacks[secret]}. Give it a value. If you want none, ${empty.removal}.`
          }
    )
  )
