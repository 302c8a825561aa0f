/** Rewrites java-text.tsv with what Java prints and parses. It needs Java and Maven: `node test/common/record-java-text.ts`. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { java } from '../interop/support/programs.ts'
import { executeSync } from '../support/processes.ts'

const TIMES = ['2024-02-29T00:05:09.007Z', '2001-12-30T12:59:00.450Z', '1979-07-06T23:00:59.999Z']
const QUOTES = "'at' HH 'o''clock' '' (.*)"
const PRINTED = {
  DateTimeFormatter: [
    'G y yy yyyy yyyyy u uu Q QQ q M MM MMM MMMM MMMMM L LLL d dd D DDD',
    'E EEEE EEEEE e ee eee eeee c a H HH k kk K KK h hh m mm s ss S SS SSS SSSSSSSSS n A',
    'yyyy[-MM[-dd]]',
    QUOTES,
  ],
  SimpleDateFormat: [
    'y yy yyy yyyy yyyyy M MM MMM MMMM MMMMM d dd ddd E EEEE EEEEE',
    'a H HH h hh m mm s ss S SS SSS SSSSSS X XX XXX Z ZZZZ z [d]',
    QUOTES,
  ],
  Joda: ['Y YY YYYY y yy yyyyy M MM d dd ddd H HH m mm s ss [d]', "'year'=YYYY/'month'=MM", QUOTES],
}
const ZONES = ['UTC', 'Europe/Berlin', 'America/St_Johns', 'Asia/Kolkata', '-08:00', 'GMT+01:00']
const LOCAL = 'yyyy-MM-dd HH:mm'
const ZONE_NAMES =
  'HST AKST PST AKDT MST PDT CST MDT EST CDT AST EDT NST ADT BRT NDT WET BST CET MET WAT WEST CAT CEST EET MEST SAST EAT EEST ' +
  'PKT ICT WIB AWST HKT SGT JST KST ACST AEST AEDT NZST NZDT pst utc XYZ'
const NEW_YEAR_DAYS = [
  '2021-12-25',
  '2021-12-26',
  '2022-01-01',
  '2022-01-02',
  '2022-12-31',
  '2023-01-01',
  '2024-12-30',
]

/** A pattern, and the texts to parse with it. */
const PARSED = {
  DateTimeFormatter: [
    [
      LOCAL,
      '2024-02-29 23:59',
      '2023-02-31 00:00',
      '2024-02-30 00:00',
      '2024-04-31 00:00',
      '2024-13-01 00:00',
    ],
    [
      LOCAL,
      '2024-01-32 00:00',
      '2024-01-01 25:00',
      '2024-01-01 00:60',
      '2024-1-1 00:00',
      '2024-01-01 00:00 x',
    ],
    ['yy/M/d H:m:s.SS', '99/1/2 3:4:5.67', '00/12/31 23:59:59.01', '00/12/31 23:59:59.1'],
    [
      'd MMM yyyy h:mm a',
      '1 jan 2024 12:00 AM',
      '1 DEC 2024 12:00 pm',
      '1 Dec 2024 1:30 PM',
      '1 Dez 2024 1:30 PM',
    ],
    ['EEEE, MMMM d yyyy K a', 'Monday, September 2 2024 11 PM', 'Monday, September 2 2024 0 AM'],
    ['yyyy DDD kk', '2024 366 24', '2024 060 01'],
    ['yyyyMMdd A', '20240101 86399999'],
    ['yyyyMMddHHmmss n', '20240101010203 45000000'],
    ["yyyy-MM-dd'T'HH:mm[:ss[.SSS]]", '2024-01-01t10:00', '2024-01-01T10:00:30', '2024-01-01T10:00:30.123'],
    [
      `${LOCAL}XXX`,
      '2024-01-01 10:00Z',
      '2024-01-01 10:00+05:30',
      '2024-01-01 10:00-03:30',
      '2024-01-01 10:00+05:60',
    ],
    [`${LOCAL}X`, '2024-01-01 10:00-08', '2024-01-01 10:00+0530'],
    [`${LOCAL} VV`, '2024-07-01 10:00 Europe/Paris', '2024-07-01 10:00 +02:00', '2024-07-01 10:00 Mars/Base'],
    [
      `${LOCAL} z`,
      ...['PST', 'PDT', 'MDT', 'CDT', 'EST', 'CEST', 'UTC'].map((name) => `2024-07-01 10:00 ${name}`),
    ],
  ],
  SimpleDateFormat: [
    [
      LOCAL,
      '2024-02-29 23:59',
      '2023-02-31 00:00',
      '2024-13-1 25:61',
      '2024-01-01 00:00 x',
      '2024-01-01',
      '2024-00-00 0:0',
    ],
    ['yyyyMMddHHmmssSSS', '20240229010203004', '2024022901020345'],
    ['yy-MM', '46-01', '47-01', '2024-01'],
    ['y-MM', '24-01'],
    [
      'd MMM yyyy h:mm a',
      '1 jan 2024 12:00 AM',
      '1 December 2024 12:00 pm',
      '1 Dec 2024 13:30 AM',
      '1 Dez 2024 1:30 PM',
    ],
    ['EEE, dd MMMM yyyy', 'Mon, 02 Sep 2024'],
    ['ss.S', '01.5', '01.1234'],
    ["yyyy'T'HH", '2024T10', '2024t10'],
    [`${LOCAL}XXX`, '2024-01-01 10:00Z', '2024-01-01 10:00+05:30', '2024-01-01 10:00-03:30'],
    [
      `${LOCAL} Z`,
      '2024-01-01 10:00 -0800',
      '2024-01-01 10:00 +2300',
      '2024-01-01 10:00 GMT+01:00',
      '2024-01-01 10:00 +2400',
    ],
    [`${LOCAL} z`, '2024-01-01 10:00 UTC', '2024-01-01 10:00 GMT'],
    [`${LOCAL} z`, ...ZONE_NAMES.split(' ').map((name) => `2024-01-15 10:00 ${name}`)],
    [`${LOCAL} Z`, '2024-07-15 10:00 PST', '2024-07-15 10:00 CEST'],
    ['EEE MMM dd HH:mm:ss zzz yyyy', 'Mon Jul 15 10:00:01 BST 2024', 'Mon Jul 15 10:00:01 CET 2024'],
  ],
}
/** Around the hours that are skipped and repeated. Lord Howe shifts by half an hour, and Apia skipped a day. */
const TRANSITIONS = {
  'Europe/Berlin': [
    '2024-03-31 01:59',
    '2024-03-31 02:30',
    '2024-03-31 03:00',
    '2024-10-27 02:30',
    '2024-10-27 03:00',
  ],
  'America/New_York': ['2024-03-10 02:00', '2024-11-03 01:00', '2024-11-03 02:00', '1880-01-01 00:00'],
  'Australia/Lord_Howe': ['2024-10-06 02:15', '2024-04-07 01:45'],
  'Pacific/Apia': ['2011-12-30 12:00'],
}
/** Before version 19, Java prints more digits than needed for some numbers, such as the float 1.25e10. Sluice never does. */
const NUMBERS = [
  '0',
  '-0',
  '1',
  '-1.5',
  '100',
  '0.1',
  '0.001',
  '0.00099',
  '9999999',
  '1e7',
  '-1.5e8',
  '1e21',
  '1e-7',
]

const cases = [
  ...[...NUMBERS, '123456789.125', '5e-324', '1.7976931348623157e308', 'NaN', '-Infinity'].map((value) => [
    'double',
    '',
    '',
    value,
  ]),
  ...[
    ...NUMBERS,
    '3.14159265',
    '1.00000005e-5',
    '10.0000105',
    '1e-45',
    '3.4028235e38',
    'NaN',
    'Infinity',
  ].map((value) => ['float', '', '', value]),
  ...Object.entries(PRINTED).flatMap(([library, patterns]) =>
    patterns.flatMap((pattern) => TIMES.map((time) => [`${library} print`, pattern, 'UTC', time])),
  ),
  ...NEW_YEAR_DAYS.map((day) => [
    'SimpleDateFormat print',
    'YYYY-MM-dd YY Y w ww',
    'UTC',
    `${day}T23:00:00Z`,
  ]),
  ...ZONES.map((zone) => [
    'DateTimeFormatter print',
    'dd HH:mm X XX XXX XXXX XXXXX x xx xxx Z ZZZZZ VV',
    zone,
    TIMES[0],
  ]),
  ...TIMES.map((time) => ['DateTimeFormatter print', 'HH z zzzz', 'America/Los_Angeles', time]),
  ...["HH 'open", 'SSSSSSSSSS', 'b'].map((pattern) => ['DateTimeFormatter print', pattern, 'UTC', TIMES[0]]),
  ...Object.entries(PARSED).flatMap(([library, rows]) =>
    rows.flatMap(([pattern, ...texts]) => texts.map((text) => [`${library} parse`, pattern, 'UTC', text])),
  ),
  ...Object.entries(TRANSITIONS).flatMap(([zone, texts]) =>
    texts.map((text) => ['DateTimeFormatter parse', LOCAL, zone, text]),
  ),
].map((words) => words.join('\t'))

const command = java('TextOracle')
const results = executeSync(command, { input: cases.join('\n') }).split('\n')
writeFileSync(
  join(import.meta.dirname, 'java-text.tsv'),
  cases.map((line, index) => `${line}\t${results[index]}\n`).join(''),
)
