/** The letters of Java's three libraries for date patterns. */
import type { Dialect, Found, Part } from './date-pattern.ts'
import { DAY_MS, epochDayOf, floorModulo, TimeError, timeZone } from './time-zone.ts'

const MONTHS = [
  'January',
  'February',
  'March',
  'April',
  'May',
  'June',
  'July',
  'August',
  'September',
  'October',
  'November',
  'December',
]
const WEEKDAYS = ['Sunday', 'Monday', 'Tuesday', 'Wednesday', 'Thursday', 'Friday', 'Saturday']
const HALF_DAYS = ['AM', 'PM']

/** By the letter of DateTimeFormatter. */
const FIELDS = {
  G: { max: 1, of: () => 1 },
  y: { max: 99_999, of: (local) => local.getUTCFullYear() },
  Q: { max: 4, of: (local) => Math.floor(local.getUTCMonth() / 3) + 1 },
  M: { max: 12, of: (local) => local.getUTCMonth() + 1 },
  d: { max: 31, of: (local) => local.getUTCDate() },
  D: {
    max: 366,
    of: (local) => Math.floor(local.getTime() / DAY_MS) - epochDayOf(local.getUTCFullYear(), 1, 1) + 1,
  },
  e: { max: 7, of: (local) => local.getUTCDay() + 1 },
  a: { max: 2, of: (local) => Math.floor(local.getUTCHours() / 12) + 1 },
  H: { max: 23, of: (local) => local.getUTCHours() },
  k: { max: 24, of: (local) => local.getUTCHours() || 24 },
  K: { max: 11, of: (local) => local.getUTCHours() % 12 },
  h: { max: 12, of: (local) => local.getUTCHours() % 12 || 12 },
  m: { max: 59, of: (local) => local.getUTCMinutes() },
  s: { max: 59, of: (local) => local.getUTCSeconds() },
  n: { max: 999_999_999, of: (local) => local.getUTCMilliseconds() * 1_000_000 },
  A: { max: DAY_MS - 1, of: (local) => floorModulo(local.getTime(), DAY_MS) },
} satisfies Record<string, { readonly max: number; of(local: Date): number }>

type Field = keyof typeof FIELDS
type Letter = (width: number) => Part

const padded = (value: number, width: number): string => String(value).padStart(width, '0')

function number(field: Field): Letter {
  const { max, of } = FIELDS[field]
  return (width) => {
    const isShortYear = field === 'y' && width === 2
    return {
      syntax: width === 1 ? `\\d{1,${String(max).length}}` : `\\d{${width}}`,
      print: ({ local }) => padded(isShortYear ? of(local) % 100 : of(local), width),
      read(text, { fields }) {
        if (Number(text) > max) throw new TimeError(`${text} is out of range for ${field.repeat(width)}`)
        fields[field] = Number(text) + (isShortYear ? 2_000 : 0)
      },
    }
  }
}

function name(field: Field, names: readonly string[]): Part {
  return {
    syntax: names.join('|'),
    print: ({ local }) => names[FIELDS[field].of(local) - 1] as string,
    read(text, { fields }) {
      fields[field] = names.findIndex((candidate) => candidate.toLowerCase() === text.toLowerCase()) + 1
    },
  }
}

/** Four letters give the whole name, five its initial, and others three of its letters. */
function sized(names: readonly string[], width: number): readonly string[] {
  return width === 4 ? names : names.map((whole) => whole.slice(0, width === 5 ? 1 : 3))
}

function fraction(width: number): Part | undefined {
  if (width > 9) return undefined
  return {
    syntax: `\\d{${width}}`,
    print: ({ local }) => padded(local.getUTCMilliseconds(), 3).padEnd(width, '0').slice(0, width),
    read(text, { fields }) {
      fields.n = Number(text.padEnd(9, '0'))
    },
  }
}

/** One letter gives +01 or +0130, two and four +0100, and three and five +01:00. `zero` replaces an offset of 0. */
function offset(width: number, zero?: string): Part {
  return {
    syntax: 'Z|[+-]\\d\\d(?::?\\d\\d)?',
    print({ zone, epochMs }) {
      const total = Math.trunc(zone.offsetMsAt(epochMs) / 60_000)
      if (total === 0 && zero !== undefined) return zero

      const hours = (total < 0 ? '-' : '+') + padded(Math.floor(Math.abs(total) / 60), 2)
      const minutes = padded(Math.abs(total) % 60, 2)
      if (width === 1) return minutes === '00' ? hours : hours + minutes
      return width % 2 === 1 ? `${hours}:${minutes}` : hours + minutes
    },
    read(text, found) {
      found.zone = timeZone(text.toUpperCase())
    },
  }
}

/** As in Java, a name such as PST stands for a region, whose offset depends on the date. */
const REGIONS: Readonly<Record<string, string>> = {
  PST: 'America/Los_Angeles',
  PDT: 'America/Los_Angeles',
  MST: 'America/Denver',
  MDT: 'America/Denver',
  CST: 'America/Chicago',
  CDT: 'America/Chicago',
  EST: 'America/New_York',
  EDT: 'America/New_York',
  CEST: 'CET',
}

function zoneText(print: Part['print']): Part {
  return {
    syntax: '[A-Z][\\w/]*(?:[+-][\\d:]+)?|[+-][\\d:]+',
    print,
    read(text, found) {
      found.zone = timeZone(Object.hasOwn(REGIONS, text) ? (REGIONS[text] as string) : text)
    },
  }
}

const month: Letter = (width) => (width > 2 ? name('M', sized(MONTHS, width)) : number('M')(width))
const weekdayName: Letter = (width) => name('e', sized(WEEKDAYS, width))
const weekday: Letter = (width) => (width > 2 ? weekdayName(width) : number('e')(width))
const zoneName: Letter = (width) =>
  zoneText(({ zone, epochMs }) => zone.nameAt(epochMs, width > 3 ? 'long' : 'short'))

/** `java.time`, which ksqlDB uses. */
export const DATE_TIME_FORMATTER: Dialect = {
  letters: {
    G: () => name('G', ['AD']),
    y: number('y'),
    u: number('y'),
    Q: number('Q'),
    q: number('Q'),
    M: month,
    L: month,
    d: number('d'),
    D: number('D'),
    E: weekdayName,
    e: weekday,
    c: weekday,
    a: () => name('a', HALF_DAYS),
    H: number('H'),
    k: number('k'),
    K: number('K'),
    h: number('h'),
    m: number('m'),
    s: number('s'),
    S: fraction,
    n: number('n'),
    A: number('A'),
    X: (width) => offset(width, 'Z'),
    x: (width) => offset(width),
    Z: (width) => (width === 5 ? offset(3, 'Z') : offset(2)),
    V: () => zoneText(({ zone }) => zone.id),
    z: zoneName,
  },
  unsupported: (letters) =>
    `The pattern letters ${letters} are not supported${letters.startsWith('Y') ? '. For the year, use yyyy' : ''}`,
  hasSections: true,
  isLenient: false,
  unclosedQuote: null,
}

/** It reads any count of digits, unless another number follows directly. */
function lenientDigits(width: number): Pick<Part, 'syntax' | 'abuttingSyntax'> {
  return { syntax: '\\d{1,9}(?!\\d)', abuttingSyntax: `\\d{${width}}` }
}

/** A year of two digits is at most 20 years ahead. */
function nearestYear(digits: number, { nowMs }: Found): number {
  const latest = new Date(nowMs).getUTCFullYear() + 20
  return latest - ((latest - digits) % 100)
}

function lenientNumber(field: Field): Letter {
  return (width) => ({
    ...number(field)(width),
    ...lenientDigits(width),
    read(text, found) {
      const isShortYear = field === 'y' && width <= 2 && text.length === 2
      found.fields[field] = isShortYear ? nearestYear(Number(text), found) : Number(text)
    },
  })
}

/** It reads the start of a name, whatever the width. */
function lenientName(field: Field, names: readonly string[]): Letter {
  return (width) => ({
    ...name(field, sized(names, Math.min(width, 4))),
    syntax: '[A-Za-z]{2,9}',
    read(text, { fields }) {
      const index = names.findIndex((whole) => whole.toLowerCase().startsWith(text.toLowerCase()))
      fields[field] = index < 0 ? Number.NaN : index + 1
    },
  })
}

const milliseconds: Letter = (width) => ({
  ...lenientDigits(width),
  print: ({ local }) => padded(local.getUTCMilliseconds(), width),
  read(text, { fields }) {
    fields.n = Number(text) * 1_000_000
  },
})

const lenientZone = (part: Part): Part => ({
  ...part,
  syntax: '(?:GMT|UTC)?[+-]\\d\\d(?::?\\d\\d)?|Z|UTC|GMT',
})

/** SimpleDateFormat takes a name for one offset, whatever the date. IST is left out, which it takes for Israel's. */
const NAMED_OFFSETS = new Map(
  Object.entries({
    '-10': 'HST',
    '-09': 'AKST',
    '-08': 'PST AKDT',
    '-07': 'MST PDT',
    '-06': 'CST MDT',
    '-05': 'EST CDT',
    '-04': 'AST EDT',
    '-03:30': 'NST',
    '-03': 'ADT BRT',
    '-02:30': 'NDT',
    '+00': 'WET',
    '+01': 'BST CET MET WAT WEST',
    '+02': 'CAT CEST EET MEST SAST',
    '+03': 'EAT EEST',
    '+05': 'PKT',
    '+07': 'ICT WIB',
    '+08': 'AWST HKT SGT',
    '+09': 'JST KST',
    '+09:30': 'ACST',
    '+10': 'AEST',
    '+11': 'AEDT',
    '+12': 'NZST',
    '+13': 'NZDT',
  }).flatMap(([offset, names]) => names.split(' ').map((one) => [one, offset] as const)),
)

const namedZone = (part: Part): Part => ({
  ...part,
  syntax: `${lenientZone(part).syntax}|[A-Za-z]{3,4}`,
  read(text, found) {
    const id = NAMED_OFFSETS.get(text.toUpperCase()) ?? text.toUpperCase()
    if (!/^([+-]|Z$|UTC|GMT)/.test(id)) throw new TimeError(`Unknown time zone name ${text}`)
    found.zone = timeZone(id)
  },
})

/** Weeks start on Sunday and belong to the year of their Saturday, as in Java's default locale. */
function weekBased(letter: (width: number) => Pick<Part, 'print'>): Letter {
  return (width) => {
    const { print } = letter(width)
    return {
      ...lenientDigits(width),
      print: ({ local, ...moment }) =>
        print({ ...moment, local: new Date(local.getTime() + (6 - local.getUTCDay()) * DAY_MS) }),
      read() {
        throw new TimeError('Weeks and their years cannot be parsed')
      },
    }
  }
}

/** `java.text`, which Kafka Connect's transforms use. */
export const SIMPLE_DATE_FORMAT: Dialect = {
  letters: {
    y: lenientNumber('y'),
    Y: weekBased(number('y')),
    w: weekBased((width) => ({ print: ({ local }) => padded(Math.ceil(FIELDS.D.of(local) / 7), width) })),
    M: (width) => (width > 2 ? lenientName('M', MONTHS) : lenientNumber('M'))(width),
    d: lenientNumber('d'),
    E: lenientName('e', WEEKDAYS),
    a: lenientName('a', HALF_DAYS),
    H: lenientNumber('H'),
    h: lenientNumber('h'),
    m: lenientNumber('m'),
    s: lenientNumber('s'),
    S: milliseconds,
    X: (width) => lenientZone(offset(width, 'Z')),
    Z: () => namedZone(offset(2)),
    z: (width) => namedZone(zoneName(width)),
  },
  unsupported: (letters) =>
    `the pattern letter ${letters[0]} is not supported; use y Y M w d H h m s S E a X Z z`,
  hasSections: false,
  isLenient: true,
  unclosedQuote: '',
}

/** The numeric part of Joda-Time, which the S3 sink's `path.format` uses. */
export const JODA_TIME: Dialect = {
  letters: {
    Y: number('y'),
    y: number('y'),
    M: (width) => (width > 2 ? undefined : number('M')(width)),
    d: number('d'),
    H: number('H'),
    m: number('m'),
    s: number('s'),
  },
  unsupported: (letters) =>
    `${letters} is not supported; use YYYY, MM, dd, HH, mm and ss, and put other text in single quotes`,
  hasSections: false,
  isLenient: false,
  unclosedQuote: "'",
}
