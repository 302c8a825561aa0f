/** What `sluice explain` reports about a group or a topic: findings with their remedies, and the recent history. */
import { CircleCheck, History as HistoryIcon } from 'lucide-react'
import type { ReactNode } from 'react'
import type { ExplanationView, Finding } from '../../api/views.ts'
import { localTime, visible } from '../lib/format.ts'
import { Badge, Card } from '../ui/layout.tsx'
import { Empty, Notice } from '../ui/states.tsx'

const ITEMS_MAX = 200
/** These only say why retention keeps a segment. */
const AS_CONFIGURED = /^retention-(not|within|compact|unlimited|active|local)/

interface FindingsProps extends Pick<ExplanationView, 'findings'> {
  /** A button that carries out the remedy. */
  readonly actionOf?: ((finding: Finding) => ReactNode) | undefined
}

/** The messages are also the CLI's, which has its times in UTC. A time in a quoted key stays as it is. */
function withLocalTimes(message: string): string {
  return message.replace(
    /"(?:[^"\\]|\\.)*"|(?<=\b(?:since|until|on) )\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ/g,
    (found) => (found.startsWith('"') ? found : localTime(Date.parse(found)).slice(0, 19)),
  )
}

function Item({
  finding,
  timeMs,
  action,
}: {
  readonly finding: Finding
  readonly timeMs?: number
  readonly action?: ReactNode
}) {
  const { cause, topic, partition, message, remedy } = finding
  const isTrouble = remedy !== null && cause !== 'member-left' && !AS_CONFIGURED.test(cause)
  return (
    <li>
      {timeMs !== undefined && <time>{localTime(timeMs).slice(0, 19)}</time>}
      <span className="cause">
        <Badge tone={isTrouble ? 'warning' : cause.endsWith('completed') ? 'good' : undefined}>{cause}</Badge>
      </span>
      <div>
        {topic !== null && <b>{`${topic}-${partition}: `}</b>}
        {visible(withLocalTimes(message))}
        {remedy !== null && <p className="muted">{remedy}</p>}
        {action}
      </div>
    </li>
  )
}

function FindingList({ findings, actionOf }: FindingsProps) {
  return (
    <ul className="events">
      {findings.slice(0, ITEMS_MAX).map((finding, index) => (
        // biome-ignore lint/suspicious/noArrayIndexKey: a finding's message changes with each refresh
        <Item key={index} finding={finding} action={actionOf?.(finding)} />
      ))}
      {findings.length > ITEMS_MAX && <li className="muted">and {findings.length - ITEMS_MAX} more</li>}
    </ul>
  )
}

export function Findings({ findings, actionOf }: FindingsProps) {
  const problems = findings.filter(({ cause }) => !AS_CONFIGURED.test(cause))
  const kept = findings.filter(({ cause }) => AS_CONFIGURED.test(cause))
  return (
    <>
      <Card title="Findings">
        {problems.length === 0 ? (
          <Empty title="Nothing is wrong" icon={CircleCheck} />
        ) : (
          <FindingList findings={problems} actionOf={actionOf} />
        )}
      </Card>
      {kept.length > 0 && (
        <Card>
          <details>
            <summary>Why the oldest records are still there</summary>
            <FindingList findings={kept} />
          </details>
        </Card>
      )}
    </>
  )
}

export function History({
  explanation,
  title,
}: {
  readonly explanation: ExplanationView
  readonly title: string
}) {
  const { history, missingBrokers } = explanation
  const events = history.map((event, index) => ({ ...event, index })).slice(-ITEMS_MAX)
  return (
    <>
      {missingBrokers.length > 0 && (
        <Notice tone="warning">
          These brokers did not respond, so their history is missing: {missingBrokers.join(', ')}
        </Notice>
      )}
      <Card title={title}>
        {events.length === 0 && <Empty title="No events since the brokers started" icon={HistoryIcon} />}
        <ul className="events">
          {events.reverse().map((event) => (
            <Item key={event.index} finding={event} timeMs={event.timeMs} />
          ))}
        </ul>
      </Card>
    </>
  )
}
