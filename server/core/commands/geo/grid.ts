// The grid in which Redis turns a position into the score of a sorted set. Longitude and latitude are each divided into
// 2^26 steps, and the score interleaves the bits of their numbers. So each cell of a coarser grid is one range of scores.
import { allocateKey } from '../../../../lib/internal/collections.ts'

export interface Point {
  readonly longitude: number
  readonly latitude: number
}

/** A cell of the grid that has 2^depth columns and rows. The eastern and northern limits lie just outside of that grid. */
export interface Cell {
  readonly column: number
  readonly row: number
  readonly depth: number
}

export const depthMax = 26
export const longitudeMax = 180
/** The limit of the Mercator projection. */
export const latitudeMax = 85.05112878

const stepOf = (degrees: number, max: number, depth: number): number =>
  Math.floor(((degrees + max) / (2 * max)) * (1 << depth))

const edgeOf = (step: number, max: number, depth: number): number => (step / (1 << depth)) * (2 * max) - max

export const westOf = (column: number, depth: number): number => edgeOf(column, longitudeMax, depth)
export const southOf = (row: number, depth: number): number => edgeOf(row, latitudeMax, depth)

function middleOf(step: number, max: number, depth: number): number {
  const middle = (edgeOf(step, max, depth) + edgeOf((step + 1) >>> 0, max, depth)) / 2
  return Math.min(Math.max(middle, -max), max)
}

export const cellOf = ({ longitude, latitude }: Point, depth: number): Cell => ({
  column: stepOf(longitude, longitudeMax, depth),
  row: stepOf(latitude, latitudeMax, depth),
  depth
})

export const centerOf = ({ column, row, depth }: Cell): Point => ({
  longitude: middleOf(column, longitudeMax, depth),
  latitude: middleOf(row, latitudeMax, depth)
})

/** In the order of their scores. */
export const quartersOf = ({ column, row, depth }: Cell): Cell[] =>
  [0, 1, 2, 3].map((i) => ({ column: 2 * column + (i >> 1), row: 2 * row + (i & 1), depth: depth + 1 }))

/** Moves the lowest 16 bits to the even positions. */
function spread(number: number): number {
  let bits = number & 0xffff
  bits = (bits | (bits << 8)) & 0x00ff00ff
  bits = (bits | (bits << 4)) & 0x0f0f0f0f
  bits = (bits | (bits << 2)) & 0x33333333
  return (bits | (bits << 1)) & 0x55555555
}

/** The inverse of `spread`. */
function gathered(number: number): number {
  let bits = number & 0x55555555
  bits = (bits | (bits >> 1)) & 0x33333333
  bits = (bits | (bits >> 2)) & 0x0f0f0f0f
  bits = (bits | (bits >> 4)) & 0x00ff00ff
  return (bits | (bits >> 8)) & 0xffff
}

const interleaved = (column: number, row: number): number => 2 * spread(column) + spread(row)

/** The lowest score of the cell, or of the one that comes this many cells later. */
export function firstScoreOf({ column, row, depth }: Cell, later = 0): number {
  const number = interleaved(column >> 16, row >> 16) * 2 ** 32 + (interleaved(column, row) + later)
  const side = 1 << (depthMax - depth)
  return number * side * side
}

export const scoreOfPoint = (point: Point): number => firstScoreOf(cellOf(point, depthMax))

/** Any score has a position. One that is no geohash is converted to 64 bits as by Redis on x86. */
export function pointOf(score: number): Point {
  const whole = score >= 2 ** 64 ? 0 : Math.trunc(Math.max(score, -(2 ** 63)))
  const high = Math.floor(whole / 2 ** 32) | 0
  const low = whole | 0
  return {
    longitude: middleOf(((gathered(high >>> 1) << 16) | gathered(low >>> 1)) >>> 0, longitudeMax, depthMax),
    latitude: middleOf(((gathered(high) << 16) | gathered(low)) >>> 0, latitudeMax, depthMax)
  }
}

const digits = Buffer.from('0123456789bcdefghjkmnpqrstuvwxyz')

/** The standard geohash, whose latitudes reach the poles. Its eleventh digit is always 0, because a score has only 52 bits. */
export function geohashOf({ longitude, latitude }: Point): Buffer {
  const column = stepOf(longitude, longitudeMax, 25)
  const row = stepOf(latitude, 90, 25)
  const text = allocateKey(11)
  for (let shift = 20, at = 0; shift >= 0; shift -= 5) {
    const pair = interleaved((column >> shift) & 31, (row >> shift) & 31)
    text[at++] = digits[pair >> 5] as number
    text[at++] = digits[pair & 31] as number
  }
  text[10] = digits[0] as number
  return text
}
