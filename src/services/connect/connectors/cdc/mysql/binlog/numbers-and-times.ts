/** Prints MySQL's binary decimals and times as a query returns them. */

import type { ByteReader } from './bytes.ts'

const DIGITS_PER_GROUP = 9
const BYTES_BY_DIGITS = [0, 1, 1, 2, 2, 3, 3, 4, 4, 4]

const pad = (value: number, digits = 2): string => String(value).padStart(digits, '0')

/** Groups of nine digits meet at the point. The first bit is set unless the number is negative, which inverts all bits. */
export function readDecimal(reader: ByteReader, precision: number, scale: number): string {
  const isNegative = reader.buffer.readUInt8(reader.offset) < 0x80
  let signBit = 0x80
  const group = (digits: number): string => {
    let value = 0
    for (let left = BYTES_BY_DIGITS[digits] ?? 0; left > 0; left--) {
      value = value * 256 + (reader.uint(1) ^ signBit ^ (isNegative ? 0xff : 0))
      signBit = 0
    }
    return digits === 0 ? '' : pad(value, digits)
  }

  const wholeDigits = precision - scale
  let whole = group(wholeDigits % DIGITS_PER_GROUP)
  while (whole.length < wholeDigits) whole += group(DIGITS_PER_GROUP)
  let fraction = ''
  while (fraction.length < scale) fraction += group(Math.min(DIGITS_PER_GROUP, scale - fraction.length))
  return `${isNegative ? '-' : ''}${whole.replace(/^0+/, '') || '0'}${fraction && '.'}${fraction}`
}

/** `bits` holds hours, minutes and seconds. */
export function formatClock(bits: number): string {
  return `${pad(bits >> 12)}:${pad((bits >> 6) & 63)}:${pad(bits & 63)}`
}

/** `bits` holds the months since year 0, of which a year has 13, the day and the clock. */
export function formatDatetime(bits: number): string {
  const days = Math.floor(bits / 2 ** 17)
  const months = days >> 5
  return `${pad(Math.floor(months / 13), 4)}-${pad(months % 13)}-${pad(days & 31)} ${formatClock(bits % 2 ** 17)}`
}

/** Each byte holds two digits. */
const fractionBytes = (scale: number): number => (scale + 1) >> 1

function formatFraction(value: number, scale: number): string {
  return scale === 0 ? '' : `.${pad(value, 2 * fractionBytes(scale)).slice(0, scale)}`
}

function readFraction(reader: ByteReader, scale: number): string {
  return formatFraction(reader.uintBigEndian(fractionBytes(scale)), scale)
}

export function readDate(reader: ByteReader): string {
  const bits = reader.uint(3)
  return `${pad(bits >> 9, 4)}-${pad((bits >> 5) & 15)}-${pad(bits & 31)}`
}

export function readDatetime(reader: ByteReader, scale: number): string {
  return formatDatetime(reader.uintBigEndian(5) - 2 ** 39) + readFraction(reader, scale)
}

/** In UTC. */
export function readTimestamp(reader: ByteReader, scale: number): string {
  const seconds = reader.uintBigEndian(4)
  const iso = seconds === 0 ? '0000-00-00T00:00:00' : new Date(seconds * 1000).toISOString()
  return `${iso.slice(0, 10)} ${iso.slice(11, 19)}${readFraction(reader, scale)}`
}

/** The clock and its fraction form one signed number. */
export function readTime(reader: ByteReader, scale: number): string {
  const size = 3 + fractionBytes(scale)
  const signed = reader.uintBigEndian(size) - 2 ** (8 * size - 1)
  const unit = 256 ** fractionBytes(scale)
  const magnitude = Math.abs(signed)
  const time = formatClock(Math.floor(magnitude / unit)) + formatFraction(magnitude % unit, scale)
  return `${signed < 0 ? '-' : ''}${time}`
}
