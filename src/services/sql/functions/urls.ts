/** Functions on URLs. `new URL` is not used, because it normalizes its input and refuses relative references. */

import { excerpt } from '../../../common/errors.ts'
import { EvaluationError } from '../errors.ts'
import { type ScalarFunction, simple } from './definition.ts'

/** RFC 3986, appendix B, with the authority divided. */
const REFERENCE =
  /^(?:(?<protocol>[^:/?#]+):)?(?:\/\/(?:[^/?#@]*@)?(?<host>\[[^\]]*\]|[^:/?#]*)(?::(?<port>\d*))?)?(?<path>[^?#]*)(?:\?(?<query>[^#]*))?(?:#(?<fragment>.*))?$/s

function rawPart(url: string, part: string): string | null {
  if (/[\s"<>\\^`{|}]/.test(url)) throw new EvaluationError(`${excerpt(url)} is not a URL`)
  return REFERENCE.exec(url)?.groups?.[part] ?? null
}

function extractor(part: string, description: string): ScalarFunction {
  return simple(`URL_EXTRACT_${part.toUpperCase()}`, '(url STRING) STRING', description, (url: string) => {
    const text = rawPart(url, part)
    return text === null || (text === '' && part === 'host') ? null : decodeURIComponent(text)
  })
}

function parameterOf(url: string, name: string): string | null {
  const pairs = rawPart(url, 'query')
    ?.split('&')
    .map((pair) => pair.split('=').map(decodeURIComponent))
  const [, ...value] = pairs?.find(([key]) => key === name) ?? []
  return value.length === 0 ? null : value.join('=')
}

export const URL_FUNCTIONS: readonly ScalarFunction[] = [
  simple('URL_DECODE_PARAM', '(text STRING) STRING', 'Decodes a form parameter.', (text: string) =>
    decodeURIComponent(text.replaceAll('+', ' ')),
  ),
  simple('URL_ENCODE_PARAM', '(text STRING) STRING', 'Encodes a form parameter.', (text: string) =>
    String(new URLSearchParams({ '': text })).slice(1),
  ),
  extractor('fragment', 'What follows the #.'),
  extractor('host', 'The host.'),
  extractor('path', 'The path.'),
  extractor('protocol', 'The scheme, such as https.'),
  extractor('query', 'What follows the ?.'),
  simple(
    'URL_EXTRACT_PARAMETER',
    '(url STRING, name STRING) STRING',
    'The first value of a query parameter.',
    parameterOf,
  ),
  simple('URL_EXTRACT_PORT', '(url STRING) INT', 'The port, if it is given.', (url: string) => {
    const port = rawPart(url, 'port')
    return port && port.length < 10 ? Number(port) : null
  }),
]
