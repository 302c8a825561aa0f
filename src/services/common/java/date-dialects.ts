/** The letters of Java's three libraries for date patterns. */
import { FIELDS, type Field, type Found, lenientLocalMs, setField, smartLocalMs } from './date-fields.ts'
import type { Dialect, Part } from './date-pattern.ts'
import { DAY_MS, printOffset, TimeError, timeZone } from './time-zone.ts'
import { javaZone, javaZoneName } from './zone-names.ts'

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
const ERAS = ['Before Christ', 'Anno Domini']
const QUARTERS = ['1st quarter', '2nd quarter', '3rd quarter', '4th quarter']

type Letter = (width: number) => Part

const padded = (value: number, width: number): string => String(value).padStart(width, '0')

/** These may have more digits than letters. */
const GROWING: readonly Field[] = ['D', 'n', 'A']

function number(field: Field): Letter {
  const { max, of } = FIELDS[field]
  return (width) => {
    const isShortYear = field === 'y' && width === 2
    const grows = width === 1 || GROWING.includes(field) || (field === 'y' && width === 3)
    return {
      syntax: `\\d{${width},${Math.max(width, grows ? String(max).length : 0)}}`,
      fixedDigits: grows && !(field === 'D' && width === 3) && String(max).length > 1 ? 0 : width,
      print: ({ local }) => padded(isShortYear ? of(local) % 100 : of(local), width),
      read(text, found) {
        if (Number(text) > max) throw new TimeError(`${text} is out of range for ${field.repeat(width)}`)
        setField(found, field, Number(text) + (isShortYear ? 2_000 : 0))
      },
    }
  }
}

/** With four letters or more, a year that is longer has a plus. */
function signedYear(yearOf: (local: Date) => number): Letter {
  return (width) => ({
    ...number('y')(width),
    print({ local }) {
      const year = yearOf(local)
      const digits = padded(Math.abs(year) % (width === 2 ? 100 : Number.POSITIVE_INFINITY), width)
      if (year < 0 && width !== 2) return `-${digits}`
      return width > 3 && digits.length > width ? `+${digits}` : digits
    },
  })
}

/** For a field from which no date is worked out here. */
function printOnly(letter: Letter): Letter {
  return (width) => ({ syntax: '\\d+', print: letter(width).print, isPrintOnly: true })
}

function counted(of: (local: Date) => number): Letter {
  return printOnly((width) => ({ syntax: '', print: ({ local }) => padded(of(local), width) }))
}

/** Weeks start on Sunday and belong to the year of their Saturday, as in Java's default locale. */
const saturdayOf = (local: Date): Date => new Date(local.getTime() + (6 - local.getUTCDay()) * DAY_MS)
const weekYear = printOnly(signedYear((local) => saturdayOf(local).getUTCFullYear()))
const weekOfYear = (local: Date): number => Math.ceil(FIELDS.D.of(saturdayOf(local)) / 7)
const weekOfMonth = (local: Date): number => Math.ceil((local.getUTCDate() + 6 - local.getUTCDay()) / 7)

function name(field: Field, names: readonly string[]): Part {
  return {
    syntax: names.join('|'),
    // An initial may stand for several names.
    isPrintOnly: new Set(names).size < names.length,
    print: ({ local }) => names[FIELDS[field].of(local) - 1] as string,
    read(text, found) {
      setField(
        found,
        field,
        names.findIndex((candidate) => candidate.toLowerCase() === text.toLowerCase()) + 1,
      )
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
    fixedDigits: width,
    print: ({ local }) => padded(local.getUTCMilliseconds(), 3).padEnd(width, '0').slice(0, width),
    read: (text, found) => setField(found, 'n', Number(text.padEnd(9, '0'))),
  }
}

/**
 * One letter gives +01 or +0130, two +0100, and three +01:00. Four and five are like two and three, and can have seconds.
 * `zero` replaces an offset of 0.
 */
function offset(width: number, zero?: string): Part {
  return {
    syntax: `Z|[+-]\\d\\d(?::?\\d\\d){0,${width > 3 ? 2 : 1}}`,
    print({ zone, epochMs }) {
      const whole = printOffset(zone.offsetMsAt(epochMs))
      const text = width > 3 ? whole : whole.slice(0, 6)
      if (/^.00:00$/.test(text) && zero !== undefined) return zero
      if (width === 1) return text.replace(/:(00)?/, '')
      return width % 2 === 1 ? text : text.replaceAll(':', '')
    },
    read: (text, { zones }) => void zones.push(javaZone(text.toUpperCase())),
  }
}

/** One letter gives GMT+8, and four GMT+08:00. */
const localizedOffset: Letter = (width) => ({
  ...offset(2),
  syntax: 'GMT(?:[+-]\\d\\d?(?::\\d\\d){0,2})?|Z|[+-]\\d{4}',
  print({ zone, epochMs }) {
    const text = printOffset(zone.offsetMsAt(epochMs)).replace(/^\+00:00$/, '')
    return `GMT${width === 4 ? text : text.replace(/^(.)0?(\d+)(:00$)?/, '$1$2')}`
  },
})

/** As in Java, a name such as PST stands for a region, whose offset depends on the date. */
const REGIONS = new Map(
  Object.entries({
    'America/Los_Angeles': 'PST PDT',
    'America/Denver': 'MST MDT',
    'America/Chicago': 'CST CDT',
    'America/New_York': 'EST EDT',
    'America/Anchorage': 'AKST AKDT',
    'Pacific/Honolulu': 'HST',
    'Africa/Maputo': 'CAT',
    'Africa/Nairobi': 'EAT',
    CET: 'CEST',
    EET: 'EEST',
    'Asia/Tokyo': 'JST',
    'Asia/Seoul': 'KST',
    'Australia/Sydney': 'AEST AEDT',
    'Pacific/Auckland': 'NZST NZDT',
  }).flatMap(([region, names]) => names.split(' ').map((one) => [one, region] as const)),
)

function zoneText(print: Part['print']): Part {
  return {
    syntax: '[A-Z][\\w/]*(?:[+-][\\d:]+)?|[+-][\\d:]+',
    print,
    read(text, { regions }) {
      regions.push(timeZone(REGIONS.get(text) ?? text).id)
    },
  }
}

const month: Letter = (width) => (width > 2 ? name('M', sized(MONTHS, width)) : number('M')(width))
const weekdayName: Letter = (width) => name('e', sized(WEEKDAYS, width))
const weekday: Letter = (width) => (width > 2 ? weekdayName(width) : number('e')(width))
const zoneName: Letter = (width) =>
  zoneText(({ zone, epochMs }) => javaZoneName(zone, epochMs, width > 3 ? 'long' : 'short'))

const quarter: Letter = (width) => {
  if (width === 3) return name('Q', ['Q1', 'Q2', 'Q3', 'Q4'])
  return width < 3 ? number('Q')(width) : name('Q', sized(QUARTERS, width))
}

/** The runs of letters that Java accepts. */
const JAVA_RUNS =
  /^(?:([GQqMLEeXxZ])\1{0,4}|([yuYgnNA])\2{0,18}|([dHkKhmsw])\3?|D{1,3}|S{1,9}|z{1,4}|c|c{3,5}|[aWF]|VV|O|OOOO)$/

/** `java.time`, which ksqlDB uses. */
export const DATE_TIME_FORMATTER: Dialect = {
  letters: {
    G: (width) => name('G', width < 4 ? ['BC', 'AD'] : sized(ERAS, width)),
    y: signedYear((local) =>
      local.getUTCFullYear() < 1 ? 1 - local.getUTCFullYear() : local.getUTCFullYear(),
    ),
    u: signedYear(FIELDS.y.of),
    Y: weekYear,
    Q: quarter,
    q: quarter,
    M: month,
    L: month,
    w: counted(weekOfYear),
    W: counted(weekOfMonth),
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
    N: counted((local) => FIELDS.A.of(local) * 1_000_000),
    A: number('A'),
    X: (width) => offset(width, 'Z'),
    x: (width) => offset(width),
    O: localizedOffset,
    Z: (width) => (width === 4 ? localizedOffset(4) : width === 5 ? offset(5, 'Z') : offset(2)),
    V: () => zoneText(({ zone }) => zone.id),
    z: zoneName,
  },
  unsupported: (letters) => `The pattern letters ${letters} are not supported`,
  isInJava: (token) => (/^[a-z]/i.test(token) ? JAVA_RUNS.test(token) : !/^[#{}]/.test(token)),
  hasSections: true,
  isLenient: false,
  localMsOf: smartLocalMs,
  unclosedQuote: null,
}

/** It reads any count of digits, unless another number follows directly. */
function lenientDigits(width: number): Pick<Part, 'syntax' | 'abuttingSyntax' | 'fixedDigits'> {
  return { syntax: '\\d{1,9}(?!\\d)', abuttingSyntax: `\\d{${width}}`, fixedDigits: width }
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
  read: (text, { zones }) => void zones.push(timeZone(text)),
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
    found.zones.push(timeZone(id))
  },
})

/** `java.text`, which Kafka Connect's transforms use. */
export const SIMPLE_DATE_FORMAT: Dialect = {
  letters: {
    y: lenientNumber('y'),
    Y: weekYear,
    w: counted(weekOfYear),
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
  localMsOf: lenientLocalMs,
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
  localMsOf: smartLocalMs,
  unclosedQuote: "'",
}
