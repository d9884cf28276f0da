// Hides a checksum that has to stand in the name of a file. It could otherwise confirm a guess of the checked text.

import { createHmac } from 'node:crypto'
import type { DataKey } from './data-key.ts'

export const blinded = ({ secret }: DataKey, checksum: number): number =>
  createHmac('sha256', secret).update(`varve name ${checksum}`).digest().readUInt32LE()
