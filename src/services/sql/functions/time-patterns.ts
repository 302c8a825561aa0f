/** The time patterns of statements. */
import { DATE_TIME_FORMATTER, SIMPLE_DATE_FORMAT } from '../../common/java/date-dialects.ts'
import { strictLocalMs } from '../../common/java/date-fields.ts'
import { DatePattern, type Dialect, datePatternProblem } from '../../common/java/date-pattern.ts'
import { EvaluationError } from '../errors.ts'

const PATTERN_LENGTH_MAX = 200

/** ksqlDB's PARSE_DATE has the older letters, and ignores what follows the date. It also takes February 31, which this refuses. */
const LENIENT_DATE: Dialect = { ...SIMPLE_DATE_FORMAT, localMsOf: strictLocalMs }

export function parseTimePattern(text: string, dialect = DATE_TIME_FORMATTER): DatePattern {
  if (text.length > PATTERN_LENGTH_MAX)
    throw new EvaluationError(`A time pattern has at most ${PATTERN_LENGTH_MAX} characters`)
  return new DatePattern(text, dialect)
}

/** For PARSE_DATE. A pattern that only `java.time` can read is read as by the other functions. */
export function parseDatePattern(text: string): DatePattern {
  const pattern = parseTimePattern(text)
  const isOlder = !text.includes('[') && datePatternProblem(text, LENIENT_DATE) === undefined
  return isOlder ? parseTimePattern(text, LENIENT_DATE) : pattern
}

/** For a new statement. A stored plan keeps running with what release 0.1.0 accepted. */
export function checkTimePattern(pattern: DatePattern, use: 'print' | 'parse'): void {
  if (pattern.invalidInJava !== undefined)
    throw new EvaluationError(
      `Java's time patterns have no ${pattern.invalidInJava}. Put literal text in quotes.`,
    )
  if (use === 'parse') pattern.checkParsable()
}
