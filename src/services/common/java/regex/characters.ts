/** The sets of characters and the boundaries in Java's regular expressions, as of Java 17. */

export type CharacterSet = (codePoint: number) => boolean

/** The inline flags that are on, such as `is`. */
export type Flags = string

/** `source` is the inside of a JavaScript class. */
export function setOf(source: string): CharacterSet {
  const regex = new RegExp(`[${source}]`, 'u')
  return (codePoint) => regex.test(String.fromCodePoint(codePoint))
}

export const not =
  (set: CharacterSet): CharacterSet =>
  (codePoint) =>
    !set(codePoint)

/** Java maps one character to one, so ß has no upper case. */
function upperCase(codePoint: number): number {
  const [first = '', second] = String.fromCodePoint(codePoint).toUpperCase()
  return second === undefined ? (first.codePointAt(0) as number) : codePoint
}

const foldCase = (codePoint: number): number =>
  String.fromCodePoint(upperCase(codePoint)).toLowerCase().codePointAt(0) as number

export function rangeOf(first: number, last: number, flags: Flags): CharacterSet {
  const has: CharacterSet = (codePoint) => first <= codePoint && codePoint <= last
  if (!flags.includes('i')) return has

  const foldsUnicode = flags.includes('u')
  if (foldsUnicode && first === last) return (codePoint) => foldCase(codePoint) === foldCase(first)
  return (codePoint) =>
    has(codePoint) ||
    ((foldsUnicode || codePoint < 0x80) && (has(upperCase(codePoint)) || has(foldCase(codePoint))))
}

const LINE_ENDS = '\\n\\r\\x85\\u2028\\u2029'
const UNICODE_WORD = '\\p{Alphabetic}\\p{M}\\p{Nd}\\p{Pc}\\p{Join_Control}'
const CASED = '\\p{Lowercase}\\p{Uppercase}\\p{Lt}'

export const ANY: CharacterSet = () => true

export function dotOf(flags: Flags): CharacterSet {
  return flags.includes('s') ? ANY : setOf(flags.includes('d') ? '^\\n' : `^${LINE_ENDS}`)
}

/** Each has its ASCII form, and the one for the flag U. */
const ESCAPES = new Map([
  ['d', ['0-9', '\\p{Nd}']],
  ['s', [' \\t-\\r', '\\p{White_Space}']],
  ['w', ['\\w', UNICODE_WORD]],
  ['h', [' \\t\\xa0\\u1680\\u180e\\u2000-\\u200a\\u202f\\u205f\\u3000']],
  ['v', [`${LINE_ENDS}\\v\\f`]],
])

/** For `\d`, `\W` and the like. */
export function escapedSet(letter: string, flags: Flags): CharacterSet | undefined {
  const source = ESCAPES.get(letter.toLowerCase())?.at(flags.includes('U') ? -1 : 0)
  if (source === undefined) return undefined
  return setOf(letter < 'a' ? `^${source}` : source)
}

const POSIX = new Map(
  Object.entries({
    Lower: 'a-z',
    Upper: 'A-Z',
    ASCII: '\\0-\\x7f',
    Alpha: 'a-zA-Z',
    Digit: '0-9',
    Alnum: 'a-zA-Z0-9',
    Punct: '!-/:-@\\[-`{-~',
    Graph: '!-~',
    Print: ' -~',
    Blank: ' \\t',
    Cntrl: '\\0-\\x1f\\x7f',
    XDigit: '0-9a-fA-F',
    Space: ' \\t-\\r',
  }),
)

/** By the name after `Is`, in lower case. With the flag U, the POSIX names mean these too. */
const UNICODE = new Map(
  (
    [
      ['alphabetic alpha', '\\p{Alphabetic}'],
      ['alnum', '\\p{Alphabetic}\\p{Nd}'],
      ['assigned', '\\p{Assigned}'],
      ['blank', '\\p{Zs}\\t'],
      ['control cntrl', '\\p{Cc}'],
      ['digit', '\\p{Nd}'],
      ['ideographic', '\\p{Ideographic}'],
      ['letter', '\\p{L}'],
      ['lowercase lower', '\\p{Lowercase}'],
      ['uppercase upper', '\\p{Uppercase}'],
      ['punctuation punct', '\\p{P}'],
      ['white_space whitespace space', '\\p{White_Space}'],
      ['word', UNICODE_WORD],
    ] as const
  ).flatMap(([names, source]) => names.split(' ').map((name) => [name, source] as const)),
)

const JAVA_METHODS = new Map(
  Object.entries({
    javaLowerCase: '\\p{Lowercase}',
    javaUpperCase: '\\p{Uppercase}',
    javaAlphabetic: '\\p{Alphabetic}',
    javaDigit: '\\p{Nd}',
    javaLetter: '\\p{L}',
    javaLetterOrDigit: '\\p{L}\\p{Nd}',
    javaSpaceChar: '\\p{Z}',
    javaWhitespace: '\\t-\\r\\x1c- \\u1680\\u2000-\\u2006\\u2008-\\u200a\\u2028\\u2029\\u205f\\u3000',
  }),
)

/** With the flag i, a set of one case has every case. */
const IGNORING_CASE = new Map([
  ...['a-z', 'A-Z'].map((source) => [source, 'a-zA-Z'] as const),
  ...['Lu', 'Ll', 'Lt'].map((name) => [`\\p{${name}}`, '\\p{LC}'] as const),
  ...['Lowercase', 'Uppercase'].map((name) => [`\\p{${name}}`, CASED] as const),
])

function propertySource(written: string, flags: Flags): string | undefined {
  const [, prefix, name = ''] = /^(Is|gc=|general_category=|sc=|script=)?(\w+)$/.exec(written) ?? []
  if (/^([LMNPSZC][a-z]?|LC)$/.test(name)) return `\\p{${name}}`
  if (POSIX.has(name)) {
    const isUnicode = name !== 'ASCII' && (prefix === 'Is' || flags.includes('U'))
    return isUnicode ? UNICODE.get(name.toLowerCase()) : POSIX.get(name)
  }

  const named = prefix === 'Is' ? UNICODE.get(name.toLowerCase()) : JAVA_METHODS.get(name)
  const script = name.toLowerCase().replace(/(?<![a-z])[a-z]/g, (first) => first.toUpperCase())
  return named ?? `\\p{Script=${script}}`
}

/** For `\p{…}`. Undefined for a name that is unknown here, such as that of a Unicode block. */
export function propertySet(name: string, flags: Flags): CharacterSet | undefined {
  const source = propertySource(name, flags)
  if (source === undefined) return undefined
  try {
    return setOf((flags.includes('i') && IGNORING_CASE.get(source)) || source)
  } catch {
    // JavaScript has no such category or script either, which the caller reports.
    return undefined
  }
}

/** For `[:alpha:]`, which is RE2's syntax. */
export function posixSet(name: string, flags: Flags): CharacterSet | undefined {
  if (name === 'word') return setOf('\\w')
  const known = [...POSIX.keys()].find((candidate) => candidate.toLowerCase() === name)
  return known === undefined ? undefined : propertySet(known, flags)
}

/** Whether it holds at a position of the text. */
export type Boundary = (text: string, at: number) => boolean

/** `source` looks at a bounded number of characters. */
function boundary(source: string): Boundary {
  const regex = new RegExp(source, 'uy')
  return (text, at) => {
    regex.lastIndex = at
    return regex.test(text)
  }
}

function wordBoundary(flags: Flags): Boundary {
  // A combining mark counts if it follows a letter or a digit.
  const base = '[\\p{L}\\p{Nd}]\\p{Mn}{0,32}'
  const before = flags.includes('U') ? `[${UNICODE_WORD}]` : `_|${base}`
  const after = flags.includes('U') ? before : `[_\\p{L}\\p{Nd}]|(?<=${base})\\p{Mn}`
  return boundary(`(?<=${before})(?!${after})|(?<!${before})(?=${after})`)
}

/** For `^`, `$`, and the letters of `\A`, `\b` and the like. CR LF is one line end. */
export function boundaryOf(symbol: string, flags: Flags): Boundary | undefined {
  const isUnix = flags.includes('d')
  const lineEnd = isUnix ? '\\n' : `(?:\\r\\n|[${LINE_ENDS}])`
  const outsideLineEnd = isUnix ? '' : '(?!(?<=\\r)\\n)'
  switch (flags.includes('m') ? symbol : symbol.replace('^', 'A').replace('$', 'Z')) {
    case 'A':
      return (_text, at) => at === 0
    case 'z':
      return (text, at) => at === text.length
    case 'Z': {
      const isBeforeLastLineEnd = boundary(`${outsideLineEnd}${lineEnd}$`)
      return (text, at) => at === text.length || (at >= text.length - 2 && isBeforeLastLineEnd(text, at))
    }
    case '^':
      return boundary(`(?<=^|${lineEnd})${outsideLineEnd}(?!$)`)
    case '$':
      return boundary(`${outsideLineEnd}(?:${lineEnd}|$)`)
    case 'b':
      return wordBoundary(flags)
    case 'B': {
      const isWordBoundary = wordBoundary(flags)
      return (text, at) => !isWordBoundary(text, at)
    }
    default:
      return undefined
  }
}
