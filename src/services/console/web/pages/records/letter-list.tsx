/** Dead letters as a work list: which rows have been sent, and which the user has chosen to send. */
import { Undo2 } from 'lucide-react'
import { useState } from 'react'
import type { RecordPosition, RecordPreview } from '../../../api/records.ts'
import { flatten, useApi } from '../../lib/api.ts'
import { countOf } from '../../lib/format.ts'
import { Checkbox } from '../../ui/controls.tsx'
import { Action } from '../../ui/dialogs.tsx'
import { Badge } from '../../ui/layout.tsx'
import { Notice } from '../../ui/states.tsx'
import type { Column } from '../../ui/table.tsx'
import { idOf } from './columns.tsx'
import { SendBackDialog } from './dead-letters.tsx'

/** Their positions travel in a URL. */
const CHOSEN_MAX = 500

interface SentLetters {
  /** Undefined while that is not known. */
  isSent(position: RecordPosition): boolean | undefined
  readonly problem: string | null
}

export interface LetterList extends SentLetters {
  /** The rows that are dead letters, and those of them that are known to be unsent. */
  readonly letters: readonly RecordPreview[]
  readonly unsent: readonly RecordPreview[]
  readonly chosen: readonly RecordPreview[]
  choose(records: readonly RecordPreview[]): void
}

export function useSentLetters(topic: string, enabled: boolean): SentLetters {
  const query = flatten(useApi('dead-letters/sent', { topic }, { enabled }))
  return {
    isSent: ({ partition, offset }) =>
      query.data?.some((range) => range.partition === partition && range.from <= offset && offset < range.to),
    problem: 'reason' in query ? query.reason : null,
  }
}

export function useLetterList(topic: string, topicId: string, records: readonly RecordPreview[]): LetterList {
  const letters = records.filter(({ sourceTopic }) => sourceTopic !== null)
  const sent = useSentLetters(topic, letters.length > 0)
  const [choice, setChoice] = useState({ topicId, ids: new Set<string>() })
  const unsent = letters.filter((letter) => sent.isSent(letter) === false)
  return {
    ...sent,
    letters,
    unsent,
    chosen: choice.topicId === topicId ? unsent.filter((letter) => choice.ids.has(idOf(letter))) : [],
    choose: (chosen) => setChoice({ topicId, ids: new Set(chosen.map(idOf)) }),
  }
}

export function letterColumn({ isSent, chosen, choose }: LetterList): Column<RecordPreview> {
  const cell = (record: RecordPreview) => {
    if (record.sourceTopic === null || isSent(record) === undefined) return null
    if (isSent(record)) return <Badge tone="good">Sent</Badge>
    const isChosen = chosen.includes(record)
    return (
      <input
        type="checkbox"
        className="letter-choice"
        aria-label={`Choose offset ${record.offset} of partition ${record.partition}`}
        checked={isChosen}
        disabled={!isChosen && chosen.length >= CHOSEN_MAX}
        onChange={() => choose(isChosen ? chosen.filter((one) => one !== record) : [...chosen, record])}
      />
    )
  }
  return { title: 'Send', width: 76, cell }
}

interface LetterBarProps {
  readonly topic: string
  readonly topicId: string
  readonly list: LetterList
}

export function LetterBar({ topic, topicId, list }: LetterBarProps) {
  const { letters, unsent, chosen, choose, problem } = list
  if (letters.length === 0) return null
  if (problem !== null)
    return <Notice tone="warning">It is not known which dead letters have been sent. {problem}</Notice>

  const offered = unsent.slice(0, CHOSEN_MAX)
  const action = {
    icon: Undo2,
    variant: 'quiet',
    needs: 'topic:write',
    on: (chosen[0] ?? letters[0])?.sourceTopic ?? undefined,
  } as const
  return (
    <div className="scan-status">
      {offered.length > 0 && (
        <Checkbox
          label={`Choose the ${offered.length < unsent.length ? 'first ' : ''}${countOf(offered.length, 'unsent letter')} in this list`}
          checked={chosen.length === offered.length}
          onChange={({ target }) => choose(target.checked ? offered : [])}
        />
      )}
      <span className="end" />
      <Action
        {...action}
        label={`Send ${countOf(chosen.length, 'chosen letter')}`}
        disabled={chosen.length === 0}
        dialog={<SendBackDialog topic={topic} topicId={topicId} records={chosen} />}
      />
      <Action
        {...action}
        label="Send all of the topic"
        dialog={<SendBackDialog topic={topic} topicId={topicId} />}
      />
    </div>
  )
}
