/** Prints numbers as Java's `Double.toString` and `Float.toString` do. */

/** Always with a fraction, and with an exponent outside 0.001 to 10,000,000. */
export function javaDouble(value: number): string {
  if (!Number.isFinite(value)) return String(value)
  if (value === 0) return Object.is(value, -0) ? '-0.0' : '0.0'

  const size = Math.abs(value)
  if (size >= 1e-3 && size < 1e7) return Number.isInteger(value) ? `${value}.0` : String(value)

  // Java rounds to at least two digits, so the smallest double is 4.9E-324 and not 5.0E-324.
  const shortest = value.toExponential()
  return (shortest.includes('.') ? shortest : value.toExponential(1)).replace(/e\+?/, 'E')
}

/** The shortest text that reads back as the same 32-bit float. */
export function javaFloat(value: number): string {
  if (value === 0) return javaDouble(value)
  for (let digits = 2; digits < 9; digits++) {
    const candidate = Number(value.toPrecision(digits))
    if (Math.fround(candidate) === Math.fround(value)) return javaDouble(candidate)
  }
  return javaDouble(Number(value.toPrecision(9)))
}
