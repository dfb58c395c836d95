/**
 * The bytes of the engine's rows in table `state`. Other versions of s3d read and write them, so a literal in this file
 * never changes. A new field gets a new literal.
 */
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import type { StateRow } from '../../state/row.ts';
import { endedBucket } from '../buckets/ended_buckets.ts';
import { readsOfGateways, SharedReads } from '../content/shared_reads.ts';
import type { EngineContext } from '../context.ts';
import { lifecycleProgress } from '../lifecycle/lifecycle_progress.ts';
import { SharedTasks } from '../shared_tasks.ts';
import { authorize, bucket, metadata, once, owner, put, ring } from '../testing/encrypted_objects.ts';
import { openFixture, type Fixture } from '../testing/fixture.ts';
import { abandonStaleCopies, Staging } from '../tiers/staging.ts';
import { comparisonRow, removalRow, removalSweep } from './comparison_rows.ts';
import * as replication from './replication_rows.ts';
import { deletedKey } from './row_keys.ts';
import { changeTagEntries, tagBackfills } from './tag_rows.ts';
import * as tiers from './tier_rows.ts';
import { completedUploads, uploadCleanups } from './upload_rows.ts';
import { uploadActivity } from '../uploads/upload_activity.ts';

/** Each row is its key, a space, and its value in hexadecimal digits. Unprintable bytes of the key are written `%XX`. */
const recorded: Readonly<Record<string, readonly string[]>> = {
  'lifecycle progress': [
    'engine:lifecycle:bucket:%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1 01a364726f7773006572756c657350a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a167726f756e644d731b000001a3185c5000',
    'engine:lifecycle:bucket:%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1 01a464726f7773006572756c657350a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1657461626c656876657273696f6e7367726f756e644d731b000001a3185c5000',
    'engine:lifecycle:bucket:%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1 01a664726f77731901f4656166746572436200ff6572756c657350a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1657461626c65696d756c74697061727467726f756e644d731b000001a3185c50006c6578706563746564526f77731a00011170',
  ],
  'a tag backfill': [
    'engine:tags:%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1 01a36670617373496450a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1676f626a65637473006a6973436f6d706c657465f5',
    'engine:tags:%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1 01a4656166746572436200ff6670617373496450a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1676f626a656374731901f46a6973436f6d706c657465f4',
  ],
  'the activity of an upload': [
    'engine:upload-active:%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1 01a1676d74696d654d7301',
    'engine:upload-active:%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1 01a2676d74696d654d73016873746f7265644d7302',
  ],
  'a cleanup': [
    'engine:upload-cleanup:%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1 01a0',
    'engine:upload-cleanup:%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1 01a169636f6e74656e7449645820c2c2c2c2c2c2c2c2c2c2c2c2c2c2c2c2c2c2c2c2c2c2c2c2c2c2c2c2c2c2c2c2',
  ],
  'a completed upload': [
    'engine:upload-completed:%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1 01a6636b6579616b646574616763652d32677265717565737450a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1686275636b6574496450a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a16973697a654279746573096e6c6173744d6f6469666965644d731b000001a3185c5000',
    'engine:upload-completed:%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1 01a7636b6579616b646574616763652d326675706c6f6164a1656f776e6572a262696461316b646973706c61794e616d65636f6e65677265717565737450a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1686275636b6574496450a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a16973697a654279746573096e6c6173744d6f6469666965644d731b000001a3185c5000',
    'engine:upload-completed:%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1 01aa636b6579616b63737365a1647479706566414553323536646574616763652d326675706c6f6164a56361636c6161646c6f636ba3646d6f64656a434f4d504c49414e434567756e74696c4d731b000001a3185c5000696c6567616c486f6c64f56474616773818261746176656f776e6572a262696461316b646973706c61794e616d65636f6e656b6163636573734661637473a161666167677265717565737450a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1686275636b6574496450a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a168636865636b73756da3647479706569434f4d504f534954456576616c75656a4141414141413d3d2d3269616c676f726974686d6543524333326973697a654279746573096976657273696f6e496461766e6c6173744d6f6469666965644d731b000001a3185c5000',
    'engine:upload-completed:%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1 01a7636b6579616b63737365a46474797065676177733a6b6d73656b65794964616b67636f6e74657874436200ff696275636b65744b6579f4646574616763652d32677265717565737450a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1686275636b6574496450a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a16973697a654279746573096e6c6173744d6f6469666965644d731b000001a3185c5000',
  ],
  'a tier': [
    'tier:class:COLD 01a6646e616d6564434f4c44666275636b65746362626266707265666978606672656d6f74656366617269637265617465644d731b000001a3185c50006a6973526563616c6c6564f4',
    'tier:class:COLD 01a7646e616d6564434f4c44666275636b6574636262626670726566697862702f6672656d6f74656366617269637265617465644d731b000001a3185c5000696c6173744572726f7264617761796a6973526563616c6c6564f5',
  ],
  'the owner of a tier': [
    'tier:owner:COLD%001800000000000 01a5646d61726ba3647465726d0165636f756e740265746f6b656e617465666f756e64636f776e6573746f7265a2686465636973696f6e606b6469726563746f72696573816437202f646969735772697474656ef56972656e657765644d731b000001a3185c5000',
    'tier:owner:COLD%001800000000000 01a6646d61726ba3647465726d0165636f756e740265746f6b656e6174656572726f72646177617965666f756e6467756e6b6e6f776e6573746f7265a36468616c7468726573746f726564686465636973696f6e606b6469726563746f72696573816437202f646969735772697474656ef56972656e657765644d731b000001a3185c5000',
  ],
  'the check of a tier': [
    'tier:check:COLD%001800000000000 01a16562617369736162',
    'tier:check:COLD%001800000000000 01a4646c617374a36461744d731b000001a3185c500067636865636b6564026a756e7265616461626c65016562617369736162656572726f7264617761796772756e6e696e67a56461744d731b000001a3185c5000656166746572410167636865636b656402676578616d706c65616b6a756e7265616461626c6501',
  ],
  'a tiered version': [
    'tier:version:COLD%00%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2 01a5636b6579616b666275636b6574636262626973697a6542797465731b00000002000000006976657273696f6e4964646e756c6c6a6c6f63616c436c617373685354414e44415244',
  ],
  'a removal from a tier': [
    'tier:removal:COLD%00%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2 01a2636b657964702f63326973697a65427974657319012c',
  ],
  usage: [
    'tier:usage:COLD%00 01a4656279746573096876657273696f6e73026b72656d6f74654279746573006d72656d6f74654f626a6563747303',
    'tier:usage:COLD%00+%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1 01a2656279746573246876657273696f6e7320',
    'tier:usage:COLD%00+%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1 01a26b72656d6f7465427974657319012c6d72656d6f74654f626a6563747301',
  ],
  'a replication entry': [
    'replication:work:bbb:far:a%253Ab%252Fc/q%82T%c3)%a9(P%f6%d59%dd7oH%16%ee%01%a3%18\\P%00%00%00%00%00%b3k%b7%a1%f3%deQ%93 01a4636b657944efbbbf6b687175657565644d731b000001a3185c50006973697a654279746573096976657273696f6e49646176',
    'replication:work:bbb:far:a%253Ab%252Fc/q%82T%c3)%a9(P%f6%d59%dd7oH%16%ee%01%a3%18\\P%00%00%00%00%00%b3k%b7%a1%f3%deQ%93 01a8636b657944efbbbf6b676661696c757265a76461744d731b000001a3185c50006565706f63686165676d657373616765646177617968617474656d7074730269626c6f636b734b6579f56969735265667573616cf56b69735065726d616e656e74f4686973526570656174f5687175657565644d731b000001a3185c50006875706c6f6164496461756973656e7441626f7665606973697a654279746573096976657273696f6e49646176',
  ],
  "a route's progress": [
    'replication:progress:bbb:far:a%253Ab%252Fc/ 01a16565706f63686165',
    'replication:progress:bbb:far:a%253Ab%252Fc/ 01a36565706f63686165696c6173744572726f72a26461744d731b000001a3185c5000676d65737361676564617761796d6c617374537563636573734d731b000001a3185c5000',
  ],
  "a route's backfill": [
    'replication:work:bbb:far:a%253Ab%252Fc/b 01a16565706f63686165',
    'replication:work:bbb:far:a%253Ab%252Fc/b 01a2656166746572436200ff6565706f63686165',
  ],
  'an entry that may hide versions': [
    'replication:work: 01a7636b657944efbbbf6b686d6179436f7665728261616162687175657565644d731b000001a3185c5000696c6f737441626f76656163696c6f73744279746573016973697a654279746573096976657273696f6e49646176',
  ],
  'a deletion that waits': [
    'replication:work:bbb:far:a%253Ab%252Fc/q%82T%c3)%a9(P%f6%d59%dd7oH%16%ee%ff%01%a3%18\\P%00%e0%a3%01%ee%11%e3#%e9%ce%f8%aa%d6%99%08%07%08 01a5636b657944efbbbf6b6864656c6574696f6ea364657461676165676d74696d654d731b000001a3185c5001686275636b6574496450a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1687175657565644d731b000001a3185c50006973697a654279746573096976657273696f6e49646176',
    'replication:work:bbb:far:a%253Ab%252Fc/q%82T%c3)%a9(P%f6%d59%dd7oH%16%ee%ff%01%a3%18\\P%00%e0%a3%01%ee%11%e3#%e9%ce%f8%aa%d6%99%08%07%08 01a6636b657944efbbbf6b676661696c757265a86461744d731b000001a3185c50006565706f63686165676d657373616765646177617968617474656d707473026869734c6f636b6564f569626c6f636b734b6579f46969735265667573616cf56b69735065726d616e656e74f46864656c6574696f6ea564657461676165676d74696d654d731b000001a3185c5001686275636b6574496450a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a16a6973496d706f72746564f56a72656c65617365644d731b000001a3185c5000687175657565644d731b000001a3185c50006973697a654279746573096976657273696f6e49646176',
  ],
  'a version that is queued again and refused': [
    'replication:work:bbb:far:a%253Ab%252Fc/q 01a6636b657944efbbbf6b676661696c757265a86461744d731b000001a3185c50006565706f63686165676d657373616765646177617968617474656d7074730269626c6f636b734b6579f46969735265667573616cf56b69735065726d616e656e74f46b6973556e64656369646564f5687175657565644d731b000001a3185c50006973697a654279746573096976657273696f6e496461766a77617357616974696e67f5',
  ],
  'a version that a restored site has checked': [
    'replication:work:bbb:far:a%253Ab%252Fc/q 01a5636b657944efbbbf6b687175657565644d731b000001a3185c50006973697a654279746573096976657273696f6e4964617670636865636b6564526573746f72654d731b000001a3185c5000',
  ],
  'a tombstone': [
    'replication:deleted:%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%01%a3%18\\P%00%e0%a3%01%ee%11%e3#%e9%ce%f8%aa%d6%99%08%07%08 01a16461744d731b000001a3185c5000',
  ],
  "a route's refusal": [
    'replication:progress:bbb:far:a%253Ab%252Fc/ 01a26565706f63686165677265667573616c6664656e696564',
  ],
  "a route's recheck": [
    'replication:work:bbb:far:a%253Ab%252Fc/c 01a26565706f636861656a726573656e6473416c6cf4',
    'replication:work:bbb:far:a%253Ab%252Fc/c 01a4656166746572436200ff6565706f636861656a726573656e6473416c6cf56c73656e64734e6f7468696e67f4',
  ],
  "a destination's identity": [
    'replication:destination:bbb:far:a%253Ab%252Fc/ 01a2697769746e6573736573806a67656e65726174696f6e6167',
    'replication:destination:bbb:far:a%253Ab%252Fc/ 01a567637265617465646163686275636b65744964616968656e64706f696e746968747470733a2f2f61697769746e657373657381a2636b657944efbbbf6b6976657273696f6e496461766a67656e65726174696f6e6167',
  ],
  "a route's comparisons": [
    'replication:comparison:bbb:far:a%253Ab%252Fc/ 01a16773696e63654d731b000001a3185c5000',
    'replication:comparison:bbb:far:a%253Ab%252Fc/ 01a26772756e6e696e67a26574616c6c79a767626567616e4d731b000001a3185c50006764656c65746564036773616d706c6564016777616974696e670268636f6d706172656405686578616d706c6573806b646966666572656e6365730168706f736974696f6ea1656166746572436200ff6773696e63654d731b000001a3185c5000',
    'replication:comparison:bbb:far:a%253Ab%252Fc/ 01a5646c617374a967626567616e4d731b000001a3185c50006764656c657465640367656e6465644d731b000001a3185c50006773616d706c6564016777616974696e6702686275636b65744964616968636f6d706172656405686578616d706c657381a3636b657944efbbbf6b646b696e6467636f6e74656e746976657273696f6e496461766b646966666572656e63657301656572726f72a36461744d731b000001a3185c5000676d657373616765646177617968617474656d707473026772756e6e696e67a26574616c6c79a767626567616e4d731b000001a3185c50006764656c65746564036773616d706c6564016777616974696e670268636f6d706172656405686578616d706c6573806b646966666572656e6365730168706f736974696f6ea1676c697374696e67a2696b65794d61726b657244efbbbf6b6f76657273696f6e49644d61726b657261766773696e63654d731b000001a3185c50006b7363686564756c65644d731b000001a3185c5000',
  ],
  'a removed version': [
    'replication:removed:%f1%9d+%04%13%18z%ce%0c,%0fx%15%ab%c0%0d0(t~ 01a56262796472756c65636b657944efbbbf6b6461744d731b000001a3185c5000666275636b6574636262626976657273696f6e49646176',
  ],
  'the sweep of removed versions': [
    'replication:sweep 01a16461744d731b000001a3185c5000',
    'replication:sweep 01a26461744d731b000001a3185c5000656166746572436200ff',
  ],
  marks: [
    'engine:ended-bucket:bbb%00%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1 01a0',
    'engine:tags:%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%a1%02-;pc%25xT%92%9f%ba%d5%f0%b4%00A%c8%8cS%02-r%14%84JN%a7%c3%96h%98=k ',
  ],
  rotation: [
    'engine:rotation:progress 01a5656d61726b735820414a7a94cca87bb534975d42764afd88329c44281b34900d61b87c29a2b5271d666661696c656400677363616e6e656400697265777261707065640069737461727465644d731b000001a3185c5000',
    'engine:rotation:progress 01a66561667465724e61726e3a6177733a73333a3a3aff656d61726b735820414a7a94cca87bb534975d42764afd88329c44281b34900d61b87c29a2b5271d666661696c656400677363616e6e656400697265777261707065640069737461727465644d731b000001a3185c5000',
    'engine:rotation:progress 01a6656d61726b735820414a7a94cca87bb534975d42764afd88329c44281b34900d61b87c29a2b5271d666661696c656400677363616e6e656401697265777261707065640169737461727465644d731b000001a3185c50006a66696e69736865644d731b000001a3185c5000',
  ],
  'lifecycle tasks': [
    'engine:task:lifecycle:%00 01a3656f72646572a86269645001a3185c500007070707070707070707646e616d656572756c6564656166746572581972756c656400640000fcfcf9fafbf8f9fcfaf5fcf7fcfcfcfc6572756c6573508ace1622a0ccb875cb488fcad2136c8b657461626c656876657273696f6e7365756e74696c4a72756c656400660000fd67726f756e644d731b000001a316a4dc006d726f77735065725365636f6e6401666e756d62657200667061737349645007070707070707070707070707070707',
    'engine:task:lifecycle:%01 01a3656f72646572a76269645001a3185c500007070707070707070707646e616d656572756c65646561667465724a72756c656400660000fd6572756c6573508ace1622a0ccb875cb488fcad2136c8b657461626c656876657273696f6e7367726f756e644d731b000001a316a4dc006d726f77735065725365636f6e6401666e756d62657201667061737349645007070707070707070707070707070707',
    'engine:task:lifecycle:%00 01a3666e756d626572006670617373496450070707070707070707070707070707076c686173537563636565646564f5',
    'engine:task:lifecycle:%01 01a3666e756d626572016670617373496450070707070707070707070707070707076c686173537563636565646564f5',
  ],
  'lifecycle round': [
    'engine:lifecycle:bucket:%01%a3%18\\P%00%07%07%07%07%07%07%07%07%07%07 01a664726f777301656166746572581972756c656400610000fcfcf9fafbf8f9fcfaf5fcf7fcfcfcfc6572756c6573508ace1622a0ccb875cb488fcad2136c8b657461626c656876657273696f6e7367726f756e644d731b000001a316a4dc006c6578706563746564526f777301',
    'engine:lifecycle:bucket:%01%a3%18\\P%00%07%07%07%07%07%07%07%07%07%07 01a664726f777302656166746572581972756c656400620000fcfcf9fafbf8f9fcfaf5fcf7fcfcfcfc6572756c6573508ace1622a0ccb875cb488fcad2136c8b657461626c656876657273696f6e7367726f756e644d731b000001a316a4dc006c6578706563746564526f777302',
    'engine:lifecycle:bucket:%01%a3%18\\P%00%07%07%07%07%07%07%07%07%07%07 01a664726f777303656166746572581972756c656400630000fcfcf9fafbf8f9fcfaf5fcf7fcfcfcfc6572756c6573508ace1622a0ccb875cb488fcad2136c8b657461626c656876657273696f6e7367726f756e644d731b000001a316a4dc006c6578706563746564526f777303',
    'engine:lifecycle:bucket:%01%a3%18\\P%00%07%07%07%07%07%07%07%07%07%07 01a664726f777304656166746572581972756c656400640000fcfcf9fafbf8f9fcfaf5fcf7fcfcfcfc6572756c6573508ace1622a0ccb875cb488fcad2136c8b657461626c656876657273696f6e7367726f756e644d731b000001a316a4dc006c6578706563746564526f777304',
    'engine:lifecycle:bucket:%01%a3%18\\P%00%07%07%07%07%07%07%07%07%07%07 01a664726f7773066561667465724a72756c656400660000fd6572756c6573508ace1622a0ccb875cb488fcad2136c8b657461626c656876657273696f6e7367726f756e644d731b000001a316a4dc006c6578706563746564526f777306',
    'engine:lifecycle:bucket:%01%a3%18\\P%00%07%07%07%07%07%07%07%07%07%07 01a464726f7773076572756c6573508ace1622a0ccb875cb488fcad2136c8b67726f756e644d731b000001a316a4dc006c6578706563746564526f777307',
  ],
  'gc tasks': [
    'engine:task:gc:%00 01a3656f72646572a362746f016466726f6d006764656c61794d73f93800666e756d62657200667061737349645007070707070707070707070707070707',
    'engine:task:gc:%01 01a3656f72646572a662746f18406466726f6d016764656c61794d731903e86773696e63654d73f9fc00686973557267656e74f57072656c65617365644265666f72654d731b000001a3185c5000666e756d62657201667061737349645007070707070707070707070707070707',
    'engine:task:gc:%00 01a3666e756d626572006670617373496450070707070707070707070707070707076c686173537563636565646564f5',
    'engine:task:gc:%01 01a3666e756d626572016670617373496450070707070707070707070707070707076c686173537563636565646564f4',
  ],
  staging: [
    'engine:staged:%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2%c2 01a16972656e657765644d731b000001a3185c5000',
  ],
  reads: [
    'engine:reads:%07%07%07%07%07%07%07%07%07%07%07%07%07%07%07%07 83011b000001a3185cffc882051a00c2c2c2',
  ],
};

const nowMs = 1_800_000_000_000;
const region = 'eu-test-1';
const id = new Uint8Array(16).fill(0xa1);
const contentId = new Uint8Array(32).fill(0xc2);
const after = Uint8Array.of(0x62, 0, 0xff);

interface Row {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

function textOf({ key, value }: Row): string {
  const name = Buffer.from(key)
    .toString('latin1')
    .replace(/[^!-$&-~]/g, (byte) => `%${Buffer.from(byte, 'latin1').toString('hex')}`);
  return `${name} ${Buffer.from(value).toString('hex')}`;
}

function rowsOf(name: string): Row[] {
  return (recorded[name] ?? []).map((text) => {
    const [key = '', value = ''] = text.split(' ');
    const latin1 = key.replace(/%(..)/g, (_, hex: string) => Buffer.from(hex, 'hex').toString('latin1'));
    return { key: Buffer.from(latin1, 'latin1'), value: new Uint8Array(Buffer.from(value, 'hex')) };
  });
}

function expectRecorded(name: string, rows: readonly Row[]): void {
  expect(rows.map(textOf)).toEqual(recorded[name]);
}

/** Checks that the values are written as the recorded rows, and that those are read as the values. */
function codec<T>(name: string, how: StateRow<T>, values: readonly NoInfer<T>[]): void {
  it(`of ${name} are written and read as recorded`, () => {
    const rows = values.map((value) => ({ key: how.key, value: how.encode(value) }));
    expectRecorded(name, rows);
    expect(rowsOf(name).map(({ value }) => how.decode(value))).toEqual(values);
  });
}

describe('the bytes', () => {
  const pass = { rules: id, roundMs: nowMs, rows: 0, expectedRows: undefined };
  codec('lifecycle progress', lifecycleProgress.at(id), [
    { ...pass, place: undefined },
    { ...pass, place: { table: 'versions' } },
    { ...pass, place: { table: 'multipart', after }, rows: 500, expectedRows: 70_000 },
  ]);

  codec('a tag backfill', tagBackfills.at(id), [
    { passId: id, objects: 0, isComplete: true },
    { passId: id, objects: 500, isComplete: false, after },
  ]);

  codec('the activity of an upload', uploadActivity.at(id), [{ mtimeMs: 1 }, { mtimeMs: 1, storedMs: 2 }]);

  codec('a cleanup', uploadCleanups.at(id), [{}, { contentId }]);

  const completed = { bucketId: id, key: 'k', request: id, etag: 'e-2', lastModifiedMs: nowMs, sizeBytes: 9 };
  codec('a completed upload', completedUploads.at(id), [
    completed,
    { ...completed, upload: { owner } },
    {
      ...completed,
      upload: {
        owner,
        acl: 'a',
        accessFacts: { f: 'g' },
        tags: new Map([['t', 'v']]),
        lock: { legalHold: true, retention: { mode: 'COMPLIANCE', untilMs: nowMs } },
      },
      checksum: { algorithm: 'CRC32', type: 'COMPOSITE', value: 'AAAAAA==-2' },
      versionId: 'v',
      sse: { type: 'AES256' },
    },
    { ...completed, sse: { type: 'aws:kms', keyId: 'k', context: after, bucketKey: false } },
  ]);

  const tier = { name: 'COLD', remote: 'far', bucket, prefix: '', createdMs: nowMs, isRecalled: false };
  codec('a tier', tiers.tierRows.at('COLD'), [
    tier,
    { ...tier, prefix: 'p/', isRecalled: true, lastError: 'away' },
  ]);
  const store = { decision: '', directories: ['7 /d'] };
  const mark = { term: 1, count: 2, token: 't' };
  const claim = { mark, renewedMs: nowMs, store, isWritten: true, found: 'own' } as const;
  codec('the owner of a tier', tiers.tierOwners(tier), [
    claim,
    { ...claim, store: { ...store, halt: 'restored' }, found: 'unknown', error: 'away' },
  ]);
  const last = { atMs: nowMs, checked: 2, unreadable: 1 };
  codec('the check of a tier', tiers.tierChecks(tier), [
    { basis: 'b' },
    { basis: 'b', last, running: { ...last, example: 'k', after: Uint8Array.of(1) }, error: 'away' },
  ]);
  codec('a tiered version', tiers.tieredVersions('COLD').at(contentId), [
    { bucket, key: 'k', versionId: 'null', sizeBytes: 2 ** 33, localClass: 'STANDARD' },
  ]);
  codec('a removal from a tier', tiers.tierRemovals('COLD').at(contentId), [{ key: 'p/c2', sizeBytes: 300 }]);

  it("of a tier's usage are written and read as recorded", () => {
    const usage = tiers.tierUsage('COLD');
    expectRecorded('usage', [
      usage.put({
        versions: 2,
        bytes: 9,
        remoteObjects: 3,
        remoteBytes: 0,
      }),
      usage.at('+', id).put({ versions: -1, bytes: -5 }),
      usage.at('+', id).put({ remoteObjects: 1, remoteBytes: 300 }),
    ]);
    const sum = tiers.sumOfUsage(rowsOf('usage').map(({ value }) => usage.decode(value)));
    expect(sum).toEqual({ versions: 1, bytes: 4, remoteObjects: 4, remoteBytes: 300 });
  });

  const route = { bucket, remote: 'far', destination: 'a:b/c' };
  const entry = { key: '\ufeffk', versionId: 'v', sizeBytes: 9, queuedMs: nowMs };
  const failure = { message: 'away', atMs: nowMs, attempts: 2, epoch: 'e' };
  codec(
    'a replication entry',
    replication.queueEntries.withKey(
      replication.entryKey(route, { key: 'k', row: { versionId: 'v', mtimeMs: nowMs } }),
    ),
    [
      entry,
      {
        ...entry,
        isRepeat: true,
        sentAbove: '',
        uploadId: 'u',
        failure: { ...failure, isRefusal: true, isPermanent: false, blocksKey: true },
      },
    ],
  );
  codec("a route's progress", replication.progressRow(route), [
    { epoch: 'e' },
    { epoch: 'e', lastError: { message: 'away', atMs: nowMs }, lastSuccessMs: nowMs },
  ]);
  codec("a route's backfill", replication.backfillRow(route), [{ epoch: 'e' }, { epoch: 'e', after }]);
  codec('an entry that may hide versions', replication.queueEntries, [
    { ...entry, mayCover: ['a', 'b'], lostAbove: 'c', lostBytes: 1 },
  ]);
  const deleted = { key: 'k', versionId: 'null', mtimeMs: nowMs + 1, etag: 'e' };
  const deletion = { bucketId: id, mtimeMs: nowMs + 1, etag: 'e' };
  codec('a deletion that waits', replication.deletionRow(route, deleted), [
    { ...entry, deletion },
    {
      ...entry,
      deletion: { ...deletion, isImported: true, releasedMs: nowMs },
      failure: { ...failure, isRefusal: true, isPermanent: false, blocksKey: false, isLocked: true },
    },
  ]);
  codec(
    'a version that is queued again and refused',
    replication.queueEntries.withKey(replication.queuePrefix(route)),
    [
      {
        ...entry,
        wasWaiting: true,
        failure: { ...failure, isRefusal: true, isPermanent: false, blocksKey: false, isUndecided: true },
      },
    ],
  );
  codec(
    'a version that a restored site has checked',
    replication.queueEntries.withKey(replication.queuePrefix(route)),
    [{ ...entry, checkedRestoreMs: nowMs }],
  );
  codec('a tombstone', replication.tombstoneRow(id, deleted), [{ atMs: nowMs }]);
  codec("a route's refusal", replication.progressRow(route), [{ epoch: 'e', refusal: 'denied' }]);
  codec("a route's recheck", replication.recheckRow(route), [
    { epoch: 'e', resendsAll: false },
    { epoch: 'e', resendsAll: true, after, sendsNothing: false },
  ]);
  const tally = {
    beganMs: nowMs,
    compared: 5,
    sampled: 1,
    differences: 1,
    waiting: 2,
    deleted: 3,
    examples: [],
  };
  codec("a route's comparisons", comparisonRow(route), [
    { sinceMs: nowMs },
    { sinceMs: nowMs, running: { tally, position: { after } } },
    {
      sinceMs: nowMs,
      scheduledMs: nowMs,
      last: {
        ...tally,
        bucketId: 'i',
        endedMs: nowMs,
        examples: [{ key: '\ufeffk', versionId: 'v', kind: 'content' }],
      },
      running: { tally, position: { listing: { keyMarker: '\ufeffk', versionIdMarker: 'v' } } },
      error: { message: 'away', atMs: nowMs, attempts: 2 },
    },
  ]);
  codec('a removed version', removalRow(id, { key: 'k', versionId: 'v' }), [
    { bucket, key: '\ufeffk', versionId: 'v', by: 'rule', atMs: nowMs },
  ]);
  codec('the sweep of removed versions', removalSweep, [{ atMs: nowMs }, { atMs: nowMs, after }]);
  codec("a destination's identity", replication.identityRow(route), [
    { generation: 'g', witnesses: [] },
    {
      generation: 'g',
      endpoint: 'https://a',
      bucketId: 'i',
      created: 'c',
      witnesses: [{ key: entry.key, versionId: 'v' }],
    },
  ]);

  it('of a deleted bucket and of a tag entry are written as recorded', () => {
    const tagged = changeTagEntries(id, { key: 'k', after: new Map([['t', 'v']]) });
    const puts = [endedBucket({ id, name: bucket }).put({}), ...tagged].filter((op) => op.type === 'put');
    expectRecorded('marks', puts);
  });

  it('of lifecycle progress without counts, as earlier versions write it, are read', () => {
    const bytes = Buffer.from('01a26572756c657341a167726f756e644d7300', 'hex');
    expect(lifecycleProgress.decode(new Uint8Array(bytes))).toEqual({
      rules: Uint8Array.of(0xa1),
      roundMs: 0,
      rows: 0,
    });
  });
});

describe('a running engine', () => {
  const [first, second] = ['11'.repeat(32), '22'.repeat(32)];
  const run = { signal: new AbortController().signal, keep: () => Promise.resolve(true) };
  let fixture: Fixture;
  let context: EngineContext;
  let readKeyring: ReturnType<typeof ring>;
  let written: Row[];

  const writtenUnder = (prefix: string): Row[] => written.filter((row) => textOf(row).startsWith(prefix));

  beforeEach(async () => {
    readKeyring = ring('a', { a: [first] });
    fixture = await openFixture({
      clock: () => nowMs,
      randomBytes: (length) => new Uint8Array(length).fill(7),
      runsBackgroundJobs: false,
      encryption: { readKeyring: () => readKeyring(), atRest: true, rotates: false },
      lifecycle: { rowsPerPage: 1 },
      workers: [
        (opened) => {
          context = opened;
          return { start: () => undefined, close: () => Promise.resolve() };
        },
      ],
    });
    await fixture.engine.createBucket({ bucket, owner, region });
    written = [];
    const { inner } = fixture.state;
    const batch = inner.batch.bind(inner);
    vi.spyOn(inner, 'batch').mockImplementation((request) => {
      for (const op of request.operations) if (op.type === 'put' && op.table === 'state') written.push(op);
      return batch(request);
    });
  });
  afterEach(() => fixture.close());

  it('writes and reads the recorded progress of a key rotation', async () => {
    const { engine, state } = fixture;
    await put(engine, 'k', Buffer.from('content'));
    readKeyring = ring('b', { a: [first], b: [second] });
    await engine.reloadKeys();
    vi.spyOn(state, 'scan').mockImplementation((request) =>
      state.inner.scan(request.table === 'objects' ? { ...request, limit: 1 } : request),
    );
    expect(await engine.rotateKeys()).toBe(true);
    expectRecorded('rotation', writtenUnder('engine:rotation:progress'));
    const shown = [];
    for (const { key, value } of rowsOf('rotation')) {
      await state.set('state', key, value);
      shown.push((await engine.encryptionStatus())?.rotation);
    }
    const begun = { startedMs: nowMs, scanned: 0, rewrapped: 0, failed: 0 };
    expect(shown[0]).toEqual(begun);
    expect(shown.at(-1)).toEqual({ ...begun, scanned: 1, rewrapped: 1, finishedMs: nowMs });
  });

  it('writes the recorded tasks and progress of a lifecycle round', async () => {
    const rules = [{ id: 'r', enabled: true, filter: {}, expiration: { days: 1 } }];
    const settings = new Map([['lifecycle', JSON.stringify(rules)] as const]);
    await fixture.engine.createBucket({ bucket: 'ruled', owner, region, settings });
    for (const key of 'abcdefg') {
      const body = { stream: once(after), sizeBytes: after.length };
      await fixture.engine.putObject({ bucket: 'ruled', key, owner, metadata, authorize, body });
    }
    expect(await fixture.engine.runLifecycle()).toBe(true);
    expectRecorded('lifecycle tasks', writtenUnder('engine:task:'));
    expectRecorded('lifecycle round', writtenUnder('engine:lifecycle:bucket:'));
  });

  it('writes the recorded tasks of garbage collection, and passes on their orders', async () => {
    const orders = [
      { from: 0, to: 1, delayMs: 0.5 },
      { from: 1, to: 64, releasedBeforeMs: nowMs, delayMs: 1000, sinceMs: -Infinity, isUrgent: true },
    ];
    const delays: number[] = [];
    const shared = new SharedTasks(context, {
      job: 'gc',
      leaseMs: 30_000,
      askForHelp: () => undefined,
      work: async (order) => delays.push(order.number('delayMs')) === 1,
    });
    const tasks = orders.map((order) => ({ order, ended: () => undefined }));
    expect(await shared.lead(run, tasks.values())).toBe(true);
    expectRecorded('gc tasks', writtenUnder('engine:task:'));
    expect(delays).toEqual([0.5, 1000]);
  });

  it('writes and reads the recorded row of a staged copy', async () => {
    await new Staging(context, { contentId, freesSpace: false }).begin([]);
    expectRecorded('staging', written);
    for (const [ageMs, isGarbage] of [
      [30_000, false],
      [30_001, true],
    ] as const) {
      fixture.state.timeMs = () => nowMs + ageMs;
      await abandonStaleCopies(context);
      expect(await fixture.state.exists('objects', deletedKey(contentId))).toBe(isGarbage);
    }
  });

  it('writes and reads the recorded list of running reads', async () => {
    vi.spyOn(context.reads, 'tagsOlderThan').mockReturnValue([5, 0xc2c2c2]);
    const reads = new SharedReads(context);
    reads.start();
    await vi.waitUntil(() => written.length > 0);
    await reads.close();
    expectRecorded('reads', written);
    expect((await readsOfGateways(fixture.state, nowMs + 45_000)).has(contentId)).toBe(true);
    expect((await readsOfGateways(fixture.state, nowMs + 45_001)).has(contentId)).toBe(false);
  });

  it('takes its leases under the recorded keys', async () => {
    const { engine, state } = fixture;
    await put(engine, 'k', Buffer.from('content'));
    readKeyring = ring('b', { a: [first], b: [second] });
    await engine.reloadKeys();
    for (const { key, value } of rowsOf('a tier')) await state.set('state', key, value);
    await engine.collectGarbage();
    await engine.runLifecycle();
    await engine.rotateKeys();
    await engine.tiers.runNow();
    const keys = new Set(written.map(({ key }) => Buffer.from(key).toString()));
    expect([...keys].filter((key) => key.endsWith(':lease'))).toEqual([
      'engine:garbage:lease',
      'engine:lifecycle:lease',
      'engine:rotation:lease',
      'tier:lease',
    ]);
  });
});
