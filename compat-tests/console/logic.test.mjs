// The front end's modules that need no browser.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { diff } from '../../addon/console/web/lib/diff.js'
import { bytes, decimal, duration, integer, timestamp, totalLag } from '../../addon/console/web/lib/format.js'
import { advance, rate } from '../../addon/console/web/live/model.js'
import { fromHex, fromNumber, indentJSON, toNumber, toText } from '../../addon/console/web/records/codec.js'
import { fieldsOf, parseJSON, pathOf, unescaped } from '../../addon/console/web/records/json.js'

test('JSON is indented as JSON.stringify would, but keeps its numbers', () => {
  const value = { 'a":': ['x\\', {}, [], null, { b: '{,}' }], c: -1.5 }
  assert.equal(indentJSON(JSON.stringify(value)), JSON.stringify(value, null, 2))
  assert.equal(indentJSON('[9223372036854775807,1.0]'), '[\n  9223372036854775807,\n  1.0\n]')
  assert.ok(indentJSON('['.repeat(5000) + ']'.repeat(5000)).length < 1e6)
})

test('bytes are text only if they are printable UTF-8', () => {
  assert.equal(toText(fromHex('61 c3 a9 0a')), 'aé\n')
  assert.equal(toText(fromHex('61c3'), true), 'a')
  for (const hex of ['61c3', '0061', 'ff']) assert.equal(toText(fromHex(hex)), undefined)
  for (const hex of ['6', 'zz']) assert.throws(() => fromHex(hex))
})

test('numeric keys keep their bytes, and text stays text', () => {
  for (const [type, text] of [['Long', '-9223372036854775808'], ['Long', '42'], ['Integer', '-1']]) {
    assert.deepEqual(toNumber(fromNumber(type, text)), { type, text })
  }
  assert.equal(toNumber(new TextEncoder().encode('4711')), undefined)
  for (const text of ['2147483648', '1.5', '0x10', '']) assert.throws(() => fromNumber('Integer', text))
})

test('extreme integers are shown exactly', () => {
  assert.equal(integer('9223372036854775807'), '9,223,372,036,854,775,807')
  assert.equal(timestamp('9223372036854775807'), '9223372036854775807')
})

const frame = (time_ms, leader, ends, members = []) => ({
  time_ms, brokers: [], flows: [], throttles: [],
  groups: [{ name: 'g', state: 'Stable', members, offsets: [] }],
  topics: [{ name: 't', partitions: [{ index: 0, leader, replicas: ends.map((end, broker) => ({ broker, end, in_sync: end !== '-1' })) }] }],
})

test('frames yield rates and events', () => {
  let model = advance(undefined, frame(0, 0, ['9007199254740992', '9007199254740992']))
  model = advance(model, frame(500, 1, ['-1', '9007199254740995'], [{}]))
  assert.equal(rate(model, 'append'), 6)
  assert.deepEqual(model.events.map((e) => e.text),
    ['t-0 elected broker 1 as leader', 'Broker 0 left the ISR of t-0', 'g rebalanced to 1 member'])
  model = advance(model, frame(1000, 1, ['9007199254740995', '9007199254740995'], [{}]))
  assert.deepEqual(model.moves, [], 'a replica that comes back has not copied its whole log')
})

test('a total leaves out unknown lags', () => {
  assert.equal(totalLag([{ lag: '2' }, { lag: '-1' }, { lag: '3' }]), 5n)
})

test('numbers have one format', () => {
  assert.deepEqual([decimal(4840.2), decimal(0.256), bytes(1023), bytes(1000 << 10), duration(0.42), duration(1200 * 86_400_000)],
    ['4,840', '0.26', '1,023 B', '1,000 KiB', '0.42 ms', '1,200 d'])
})

test('the tree of JSON points into its text', () => {
  const text = ' {"": [1.0, {"a b": "\\u00eb]"}], "schema": {}, "x": {"y": 9007199254740993}} '
  const root = parseJSON(text)
  const leaf = root.children[0].children[1].children[0]
  assert.deepEqual([pathOf('.value', leaf), unescaped(text.slice(leaf.start, leaf.end))], ['.value[""][1]["a b"]', '"ë]"'])
  assert.deepEqual(fieldsOf(root, 9).map((n) => text.slice(n.start, n.end).slice(0, 16)), ['[1.0, {"a b": "\\', '{}', '9007199254740993'])
  assert.equal(parseJSON('{"a":'), undefined)
  assert.equal(parseJSON('['.repeat(100_000) + ']'.repeat(100_000)).end, 200_000)
})

test('a difference holds both texts, and as few changes as possible', () => {
  const texts = Array.from({ length: 64 }, (_, i) => [...(i * 37).toString(3)].slice(0, i % 8))
  for (const [before, after] of texts.flatMap((a) => texts.map((b) => [a, b]))) {
    const without = (kind) => diff(before, after).filter((line) => line.kind !== kind).map((line) => line.text)
    assert.deepEqual([without('added'), without('removed')], [before, after])
  }
  assert.equal(diff([...'xabcy'], [...'zacbw']).filter((line) => line.kind === 'same').length, 2)
})
