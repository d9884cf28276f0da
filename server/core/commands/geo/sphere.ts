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

/** The upper 26 bits of a double. Products of such halves are exact. */
function upperHalfOf(number: number): number {
  const scaled = number * (2 ** 27 + 1)
  return scaled - (scaled - number)
}

/** What the rounding of `a * b` loses, by Dekker's method. */
function productError(a: number, b: number): number {
  const upperA = upperHalfOf(a)
  const upperB = upperHalfOf(b)
  const lowerA = a - upperA
  const lowerB = b - upperB
  return upperA * upperB - a * b + upperA * lowerB + lowerA * upperB + lowerA * lowerB
}

/** What the rounding of `a + b` loses. */
function sumError(a: number, b: number): number {
  const addedPart = a + b - a
  return a - (a + b - addedPart) + (b - addedPart)
}

/**
 * `start` plus the Taylor series of the cosine if it begins with the power 0, and of the sine if it begins with 1. Each
 * number is kept with its rounding error, which gives about 100 bits.
 */
function series(angle: number, firstPower: 0 | 1, start = 0): number {
  const square = angle * angle
  const squareError = productError(angle, angle)
  let term = firstPower === 0 ? 1 : angle
  let termError = 0
  let sum = start
  let error = 0
  const negligible = Math.abs(term) * 2 ** -106
  for (let power: number = firstPower; Math.abs(term) > negligible; power += 2) {
    error += sumError(sum, term) + termError
    sum += term
    const product = term * square
    const lost = productError(term, square) + term * squareError + termError * square
    const divisor = -(power + 1) * (power + 2)
    term = product / divisor
    termError = (product - term * divisor - productError(term, divisor) + lost) / divisor
  }
  return sum + error
}

/**
 * Functions that return the nearest double, as those of the C library nearly always do. A few percent of the results of
 * `Math` differ in the last bit, which shows where a distance becomes a score.
 */
export const nearest: Trigonometry = {
  sin: (angle) => series(angle, 1),
  cos: (angle) => series(angle, 0),
  asin: (sine) => {
    const angle = Math.asin(sine)
    // One step of Newton's method, which needs a slope.
    return sine === 1 ? angle : angle - series(angle, 1, -sine) / Math.cos(angle)
  }
}
