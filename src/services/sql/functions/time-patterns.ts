/** The time patterns of statements. */
import { DATE_TIME_FORMATTER } from '../../../common/date-dialects.ts'
import { DatePattern } from '../../../common/date-pattern.ts'
import { EvaluationError } from '../errors.ts'

const PATTERN_LENGTH_MAX = 200

export function parseTimePattern(text: string): DatePattern {
  if (text.length > PATTERN_LENGTH_MAX)
    throw new EvaluationError(`A time pattern has at most ${PATTERN_LENGTH_MAX} characters`)
  return new DatePattern(text, DATE_TIME_FORMATTER)
}
