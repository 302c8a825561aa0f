/** One record in full: in a drawer, which has its own URL, or below its row. */
import { Pencil, Undo2 } from 'lucide-react'
import type { DecodingInput, RecordPosition, RecordView } from '../../../api/records.ts'
import type { TopicDetails } from '../../../api/views.ts'
import { useApi } from '../../lib/api.ts'
import { bytes, localTime } from '../../lib/format.ts'
import { Action, Dialog } from '../../ui/dialogs.tsx'
import { Badge } from '../../ui/layout.tsx'
import { Loaded } from '../../ui/states.tsx'
import { SendBackDialog } from './dead-letters.tsx'
import { useSentLetters } from './letter-list.tsx'
import { ResendDialog } from './produce.tsx'
import { Headers, PayloadSection } from './record-contents.tsx'

interface RecordProps {
  readonly topic: TopicDetails
  readonly position: RecordPosition
  readonly decoding: DecodingInput
}

function useRecord({
  topic,
  position: { partition, offset },
  decoding: { keyDecoder, valueDecoder },
}: RecordProps) {
  const input = { topic: topic.name, partition, offset, readable: true, keyDecoder, valueDecoder }
  return useApi('record', input, { refreshMs: false })
}

/** A copy of a masked record would hold the mask instead of its fields. */
function Actions({ topic, record }: { readonly topic: TopicDetails; readonly record: RecordView }) {
  const { sourceTopic } = record
  const { isSent } = useSentLetters(topic.name, sourceTopic !== null)
  if (sourceTopic !== null && isSent(record)) return <Badge tone="good">Sent</Badge>
  return (
    <>
      {sourceTopic !== null && (
        <Action
          label={`Send back to ${sourceTopic}`}
          icon={Undo2}
          needs="topic:write"
          on={sourceTopic}
          dialog={<SendBackDialog topic={topic.name} topicId={topic.topicId} records={[record]} />}
        />
      )}
      {!record.isMasked && (
        <Action
          label="Edit and resend"
          icon={Pencil}
          needs="topic:write"
          on={sourceTopic ?? topic.name}
          dialog={<ResendDialog topic={topic} position={record} />}
        />
      )}
    </>
  )
}

export function RecordDrawer({ onClose, ...props }: RecordProps & { readonly onClose: () => void }) {
  const { topic, position } = props
  return (
    <Dialog
      title={`Offset ${position.offset} of ${topic.name}-${position.partition}`}
      shape="drawer"
      onClose={onClose}
    >
      <Loaded query={useRecord(props)}>
        {(record) => (
          <>
            <div className="dialog-body">
              <p className="muted">{`${localTime(record.timestampMs)} · ${record.timestampMs} ms · ${bytes(record.sizeBytes)}`}</p>
              <PayloadSection title="Key" topic={topic.name} payload={record.key} />
              <PayloadSection title="Value" topic={topic.name} payload={record.value} />
              <Headers headers={record.headers} />
            </div>
            <footer>
              <Actions topic={topic} record={record} />
            </footer>
          </>
        )}
      </Loaded>
    </Dialog>
  )
}

export function ExpandedRecord(props: RecordProps) {
  const { topic } = props
  return (
    <Loaded query={useRecord(props)}>
      {(record) => (
        <div className="expanded-record">
          <PayloadSection title="Value" topic={topic.name} payload={record.value} />
          <div className="part">
            <p className="muted">{`Offset ${props.position.offset} of partition ${props.position.partition} · ${localTime(record.timestampMs)} · ${bytes(record.sizeBytes)}`}</p>
            <PayloadSection title="Key" topic={topic.name} payload={record.key} />
            <Headers headers={record.headers} />
            <div className="row">
              <Actions topic={topic} record={record} />
            </div>
          </div>
        </div>
      )}
    </Loaded>
  )
}
