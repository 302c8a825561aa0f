/** The configs of the HTTP sink. */
import { type ConfigOf, type ConfigProblems, defineConfig, key } from '../../api/index.ts'
import { urlProblem } from './templates.ts'

export const TLS_PREFIX = 'https.'

const HEADER_NAME = /^[\w!#$%&'*+.^`|~-]+$/
/** These decide where a request goes, or where it ends. */
const RESERVED_HEADER = /^(host|content-length|transfer-encoding|connection|upgrade|expect)$/i

const isHeaderName = (name: string): boolean => HEADER_NAME.test(name) && !RESERVED_HEADER.test(name)
const tlsSecret = key.password({ doc: 'As in a Kafka client.', default: null })
const reportKeys = (what: string) => ({
  name: key.string({
    doc: `A topic for ${what}. It is in the worker's cluster, whatever reporter.bootstrap.servers says. The headers input_record_* name the record.`,
    default: '',
  }),
  partitions: key.int({ doc: 'Its partitions, if it must be created.', default: 1, min: 1 }),
  replicas: key.int({ doc: "Its replicas. -1 is the broker's default.", default: -1, min: -1 }),
  format: key.choice(['json', 'string'], {
    doc: 'With json, the value is a quoted string.',
    default: 'json',
  }),
})
const RESULTS = reportKeys('the response to each record')
const ERRORS = reportKeys(
  'the reason why a record was skipped, or has halted its partition, which is kept for ever',
)

/** Names in lower case, with the templates of their values. */
export function parseHeaders(text: string, separator: string): [string, string][] {
  const items = text.split(separator).filter((item) => item.trim() !== '')
  return items.map((item) => {
    const [, name = '', value = ''] = /^([^:]*):(.*)$/s.exec(item) ?? []
    return [name.trim().toLowerCase(), value.trim()]
  })
}

function headersProblem(text: string, separator: string): string | undefined {
  const headers = parseHeaders(text, separator)
  if (!headers.every(([name, value]) => HEADER_NAME.test(name) && /^[ -~]*$/.test(value)))
    return `expected NAME:VALUE in printable ASCII, separated by ${separator}`
  const reserved = headers.find(([name]) => RESERVED_HEADER.test(name))
  return reserved && `must not set ${reserved[0]}`
}

const REQUIRED_BY_AUTH = {
  NONE: [],
  BASIC: ['connection.user', 'connection.password'],
  OAUTH2: ['oauth2.token.url', 'oauth2.client.id', 'oauth2.client.secret'],
} as const

export const httpConfig = defineConfig(
  {
    'http.api.url': key.string({
      doc: `Its path and query may have \${topic}, \${partition}, \${offset}, \${key}, \${key.FIELD} and \${value.FIELD}.`,
      importance: 'HIGH',
      check: urlProblem,
    }),
    'request.method': key.choice(['POST', 'PUT', 'PATCH', 'DELETE'], {
      doc: 'Of each request.',
      default: 'POST',
    }),
    'request.body.format': key.choice(['string', 'json'], {
      doc: "How a record's value is written.",
      default: 'string',
    }),
    headers: key.password({
      doc: 'NAME:VALUE, separated by header.separator, with placeholders as in the URL.',
      default: '',
    }),
    'sensitive.headers': key.password({ doc: 'More headers.', default: '' }),
    'header.separator': key.string({
      doc: 'Separates headers.',
      default: '|',
      check: (text) => (text === '' ? 'must not be empty' : undefined),
    }),
    'idempotency.header': key.string({
      doc: 'The header that identifies the records of a request. Empty for none.',
      default: 'Idempotency-Key',
      check: (name) => (name === '' || isHeaderName(name) ? undefined : 'must be the name of a header'),
    }),
    'behavior.on.null.values': key.choice(['ignore', 'log', 'delete', 'fail'], {
      doc: 'For tombstones. fail makes one a bad record, delete sends a DELETE request, and ignore and log skip it.',
      default: 'fail',
    }),
    'behavior.on.error': key.choice(['fail', 'log', 'ignore'], {
      doc: 'For a bad record, unless errors.tolerance is all. log and ignore log and skip it.',
      default: 'fail',
    }),
    'html.responses.allowed': key.boolean({
      doc: "Accepts an HTML page as the server's confirmation.",
      default: false,
    }),
    'batch.max.size': key.int({
      doc: 'The most records in one request. A batch has consecutive records of one partition with the same URL and headers, and is full at 1 MiB.',
      default: 1,
      min: 1,
    }),
    'batch.json.as.array': key.boolean({ doc: 'With json, the body is an array.', default: true }),
    'batch.prefix': key.string({ doc: 'Starts a body that is no JSON array.', default: '' }),
    'batch.separator': {
      ...key.string({ doc: 'Separates its records.', default: ',' }),
      parse: (text: string) => text,
    },
    'batch.suffix': key.string({ doc: 'Ends it.', default: '' }),
    'auth.type': key.choice(['NONE', 'BASIC', 'OAUTH2'], { doc: 'How the sink logs in.', default: 'NONE' }),
    'connection.user': key.string({ doc: 'For BASIC.', default: '' }),
    'connection.password': key.password({ doc: 'For BASIC.', default: '' }),
    'oauth2.token.url': key.string({
      doc: 'Issues tokens for client credentials.',
      default: '',
      check: (url) => (url === '' ? undefined : urlProblem(url)),
    }),
    'oauth2.client.id': key.string({ doc: 'For OAUTH2.', default: '' }),
    'oauth2.client.secret': key.password({ doc: 'For OAUTH2.', default: '' }),
    'oauth2.client.scope': key.string({ doc: 'The scope to request, if any.', default: '' }),
    'oauth2.client.auth.mode': key.choice(['header', 'url'], {
      doc: 'The id and secret go into the Authorization header, or into the form.',
      default: 'header',
    }),
    'oauth2.token.property': key.string({
      doc: "The response's field with the token.",
      default: 'access_token',
    }),
    'http.request.timeout.ms': key.int({ doc: 'The time limit of a request.', default: 30_000, min: 1 }),
    'retry.backoff.ms': key.long({
      doc: 'The first pause before a retry. It doubles.',
      default: 3000,
      min: 1,
    }),
    'max.retries': key.int({
      doc: 'The retries of one request. By default there is no limit. Past the limit, the partition halts. With a dead letter topic or an error topic, status 500 makes the record a bad one instead.',
      default: null,
      min: 0,
    }),
    'max.in.flight.requests': key.int({
      doc: 'For each task. A partition has at most one.',
      default: 8,
      min: 1,
    }),
    'reporter.result.topic.name': RESULTS.name,
    'reporter.result.topic.partitions': RESULTS.partitions,
    'reporter.result.topic.replication.factor': RESULTS.replicas,
    'reporter.result.topic.value.format': RESULTS.format,
    'reporter.error.topic.name': ERRORS.name,
    'reporter.error.topic.partitions': ERRORS.partitions,
    'reporter.error.topic.replication.factor': ERRORS.replicas,
    'reporter.error.topic.value.format': ERRORS.format,
    'report.errors.as': key.choice(['error_string', 'http_response'], {
      doc: "The value in the error topic: the reason, or the response's body.",
      default: 'error_string',
    }),
    'https.ssl.truststore.password': tlsSecret,
    'https.ssl.keystore.password': tlsSecret,
    'https.ssl.keystore.key': tlsSecret,
    'https.ssl.key.password': tlsSecret,
  },
  {
    families: { 'https.ssl.*': "Kafka's other `ssl.*` configs." },
    accepted: [
      /^https\.ssl\.((key|trust)store\.(location|type)|truststore\.certificates|keystore\.certificate\.chain)$/,
      /^https\.ssl\.(protocol|enabled\.protocols|cipher\.suites|endpoint\.identification\.algorithm)$/,
      'reporter.bootstrap.servers',
      /^confluent\.(license|topic(\..+)?)$/,
      'http.connect.timeout.ms',
    ],
    unsupported: {
      'regex.patterns': { reason: 'change the value with a transform', allowed: [''] },
      'batch.key.pattern': { reason: 'a batch has consecutive records with the same URL', allowed: [''] },
      'retry.on.status.codes': { reason: 'the sink retries 408, 409, 425, 429 and 5xx' },
      'http.proxy.host': { reason: 'the sink connects directly', allowed: [''] },
    },
    check(config): ConfigProblems {
      const problems: Record<string, string> = {}
      for (const name of REQUIRED_BY_AUTH[config['auth.type']])
        if (config[name] === '') problems[name] = `is required with auth.type=${config['auth.type']}`
      for (const name of ['headers', 'sensitive.headers'] as const) {
        const problem = headersProblem(config[name], config['header.separator'])
        if (problem !== undefined) problems[name] = problem
      }
      return problems
    },
  },
)

export type HttpConfig = ConfigOf<typeof httpConfig>
