// Distances on the sphere that Redis takes for the earth, in meters. The order of the operations decides the last digits.
import type { Point } from './grid.ts'

export const earthRadius = 6372797.560856

const radiansPerDegree = Math.PI / 180
export const radiansOf = (degrees: number): number => degrees * radiansPerDegree
export const degreesOf = (radians: number): number => radians / radiansPerDegree

export const meridianDistance = (from: Point, to: Point): number =>
  earthRadius * Math.abs(radiansOf(to.latitude) - radiansOf(from.latitude))

type Trigonometry = Pick<Math, 'sin' | 'cos' | 'asin'>

/** By the haversine formula. */
export function distanceOf(from: Point, to: Point, math: Trigonometry = Math): number {
  const across = math.sin((radiansOf(to.longitude) - radiansOf(from.longitude)) / 2)
  if (across === 0) return meridianDistance(from, to)
  const start = radiansOf(from.latitude)
  const end = radiansOf(to.latitude)
  const along = math.sin((end - start) / 2)
  const haversine = along * along + math.cos(start) * math.cos(end) * across * across
  return 2 * earthRadius * math.asin(Math.min(1, Math.sqrt(haversine)))
}

const fractionBits = 120
const fixedOf = (number: number): bigint => BigInt(Math.round(number * 2 ** fractionBits))
const numberOf = (fixed: bigint): number => Number(fixed) / 2 ** fractionBits
const shift = BigInt(fractionBits)

/** The Taylor series of the cosine if it begins with the power 0, and of the sine if it begins with 1. */
function series(angle: number, firstPower: 0 | 1): bigint {
  const square = (fixedOf(angle) ** 2n) >> shift
  let sum = 0n
  for (let term = fixedOf(angle ** firstPower), power: number = firstPower; term !== 0n; power += 2) {
    sum += term
    term = ((term * square) >> shift) / BigInt(-(power + 1) * (power + 2))
  }
  return sum
}

/**
 * Functions that return the nearest double, as those of the C library nearly always do. A few percent of the results of
 * `Math` differ in the last bit, which shows where a distance becomes a score. These take microseconds.
 */
export const nearest: Trigonometry = {
  sin: (angle) => numberOf(series(angle, 1)),
  cos: (angle) => numberOf(series(angle, 0)),
  asin: (sine) => {
    const angle = Math.asin(sine)
    return angle + numberOf(fixedOf(sine) - series(angle, 1)) / Math.cos(angle)
  }
}
