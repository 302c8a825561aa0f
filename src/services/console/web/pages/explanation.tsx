/** What `sluice explain` reports about a group or a topic: findings with their remedies, and the recent history. */
import { CircleCheck, History } from 'lucide-react'
import type { ExplanationView, Finding } from '../../api/views.ts'
import { localTime, visible } from '../lib/format.ts'
import { Badge, Card } from '../ui/layout.tsx'
import { Empty, Notice } from '../ui/states.tsx'

const ITEMS_MAX = 200

function Item({ finding, timeMs }: { readonly finding: Finding; readonly timeMs?: number }) {
  const { cause, topic, partition, message, remedy } = finding
  const isTrouble =
    remedy !== null && !/^(retention-(not|within|compact|unlimited|active)|member-left)/.test(cause)
  return (
    <li>
      {timeMs !== undefined && <time>{localTime(timeMs).slice(0, 19)}</time>}
      <span className="cause">
        <Badge tone={isTrouble ? 'warning' : cause.endsWith('completed') ? 'good' : undefined}>{cause}</Badge>
      </span>
      <div>
        {topic !== null && <b>{`${topic}-${partition}: `}</b>}
        {visible(message)}
        {remedy !== null && <p className="muted">{remedy}</p>}
      </div>
    </li>
  )
}

export function Explanation({
  explanation,
  historyTitle,
}: {
  readonly explanation: ExplanationView
  readonly historyTitle: string
}) {
  const { findings, history, missingBrokers } = explanation
  const events = history.map((event, index) => ({ ...event, index })).slice(-ITEMS_MAX)
  return (
    <>
      {missingBrokers.length > 0 && (
        <Notice tone="warning">
          These brokers did not respond, so their history is missing: {missingBrokers.join(', ')}
        </Notice>
      )}
      <Card title="Findings">
        {findings.length === 0 && <Empty title="Nothing needs attention" icon={CircleCheck} />}
        <ul className="events">
          {findings.slice(0, ITEMS_MAX).map((finding) => (
            <Item key={JSON.stringify(finding)} finding={finding} />
          ))}
          {findings.length > ITEMS_MAX && <li className="muted">and {findings.length - ITEMS_MAX} more</li>}
        </ul>
      </Card>
      <Card title={historyTitle}>
        {events.length === 0 && <Empty title="No events since the brokers started" icon={History} />}
        <ul className="events">
          {events.reverse().map((event) => (
            <Item key={event.index} finding={event} timeMs={event.timeMs} />
          ))}
        </ul>
      </Card>
    </>
  )
}
