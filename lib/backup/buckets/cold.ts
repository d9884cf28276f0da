// Cold objects: those that S3 lists with their size, but serves only after a retrieval that takes up to two days.

import { VarveError } from '../../base/errors.ts'

/** The error code of S3 for a read of a cold object. */
export const coldCode = 'InvalidObjectState'

/** A retrieved copy of such an object expires, so a new backup must not rely on it. */
export const isColdClass = (storageClass: string | undefined): boolean =>
  storageClass === 'GLACIER' || storageClass === 'DEEP_ARCHIVE'

/** `storageClass` is empty if the store has not named it. */
export const coldError = (file: string, storageClass: string): VarveError =>
  new VarveError(
    'VARVE_BUCKET',
    `${file} cannot be read, because its storage class is ${storageClass || 'a cold one, such as GLACIER'}. ` +
      'Retrieve the object with "aws s3api restore-object", and exclude its prefix from the rule that has moved it.',
    { file, cause: coldCode }
  )

export const isCold = (error: unknown): boolean => error instanceof VarveError && error.cause === coldCode
