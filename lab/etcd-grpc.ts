/** A minimal etcd gRPC client for put, range and alarms, for which etcdctl is too slow or has no command. */
import { readFileSync } from "node:fs";
import { type ClientHttp2Session, connect } from "node:http2";
import { join } from "node:path";
import { buildOutputs } from "./cluster.ts";

const pkiFile = (name: string): Buffer => readFileSync(join(buildOutputs.pki, name));

/** Connects to the member at this address, with the client certificate of master-0's API server. */
export function connectToEtcd(address: string): ClientHttp2Session {
  const subject = "master-0/master.etcd-client";
  const session = connect(`https://${address}:2379`, {
    ca: pkiFile("etcd-ca/ca.crt"),
    cert: pkiFile(`${subject}.crt`),
    key: pkiFile(`${subject}.key`),
  });
  // Each call reports its own failure.
  session.on("error", () => undefined);
  return session;
}

/** Resolves when etcd acknowledges the write. Rejects if the write fails or is not acknowledged within 5 s. */
export const putKey = async (session: ClientHttp2Session, key: string, value: string): Promise<void> => {
  await callEtcd(session, "KV/Put", [...bytesField(1, Buffer.from(key)), ...bytesField(2, Buffer.from(value))]);
};

/** Returns at most `limit` keys with their values, from `from` (inclusive) to `end` (exclusive). */
export async function readKeys(
  session: ClientHttp2Session,
  from: string,
  end: string,
  limit: number,
): Promise<[key: string, value: string][]> {
  const request = [
    ...bytesField(1, Buffer.from(from)),
    ...bytesField(2, Buffer.from(end)),
    ...varintField(3, BigInt(limit)),
  ];
  return parseFields(await callEtcd(session, "KV/Range", request))
    .filter(({ number }) => number === 2)
    .map(({ bytes }) => {
      const textOf = (wanted: number) =>
        parseFields(bytes)
          .find(({ number }) => number === wanted)
          ?.bytes.toString() ?? "";
      return [textOf(1), textOf(5)];
    });
}

/** Raises or clears a member's NOSPACE alarm, which etcd raises when its quota is used up. */
export const setSpaceAlarm = async (
  session: ClientHttp2Session,
  action: "activate" | "deactivate",
  member: bigint,
): Promise<void> => {
  const noSpace = 1n;
  const request = [
    ...varintField(1, action === "activate" ? 1n : 2n),
    ...varintField(2, member),
    ...varintField(3, noSpace),
  ];
  await callEtcd(session, "Maintenance/Alarm", request);
};

function callEtcd(session: ClientHttp2Session, method: string, message: readonly Buffer[]): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const stream = session.request({
      ":method": "POST",
      ":path": `/etcdserverpb.${method}`,
      "content-type": "application/grpc",
      te: "trailers",
    });
    const parts: Buffer[] = [];
    let status = "no status";
    const readStatus = (headers: Readonly<Record<string, string | string[] | number | undefined>>) => {
      const code = headers["grpc-status"];
      if (code !== undefined) status = [code, headers["grpc-message"] ?? ""].flat().join(" ").trim();
    };
    stream.setTimeout(5000, () => stream.destroy(new Error("no answer within 5 s")));
    stream.on("response", readStatus).on("trailers", readStatus);
    stream.on("data", (part: Buffer) => parts.push(part));
    stream.on("error", reject);
    stream.on("close", () => {
      if (status === "0") resolve(Buffer.concat(parts).subarray(5));
      else reject(new Error(`etcd ${method}: ${status}`));
    });
    const body = Buffer.concat(message);
    const head = Buffer.alloc(5);
    head.writeUInt32BE(body.length, 1);
    stream.end(Buffer.concat([head, body]));
  });
}

function varint(value: bigint): Buffer {
  const bytes: number[] = [];
  for (let rest = value; ; rest >>= 7n) {
    if (rest < 128n) return Buffer.from([...bytes, Number(rest)]);
    bytes.push(Number(rest & 127n) | 128);
  }
}

const varintField = (number: number, value: bigint): Buffer[] => [Buffer.from([number << 3]), varint(value)];
const bytesField = (number: number, bytes: Buffer): Buffer[] => [
  Buffer.from([(number << 3) | 2]),
  varint(BigInt(bytes.length)),
  bytes,
];

/** Parses a protobuf message. Length-delimited fields keep their bytes, and the values of varints are skipped. */
function parseFields(message: Buffer): { number: number; bytes: Buffer }[] {
  const fields: { number: number; bytes: Buffer }[] = [];
  let at = 0;
  const number = (): number => {
    let value = 0;
    for (let scale = 1; ; scale *= 128) {
      const byte = message[at++] ?? 0;
      value += (byte & 127) * scale;
      if (byte < 128) return value;
    }
  };
  while (at < message.length) {
    const tag = number();
    const length = (tag & 7) === 2 ? number() : 0;
    if ((tag & 7) === 0) number();
    fields.push({ number: tag >> 3, bytes: message.subarray(at, at + length) });
    at += length;
  }
  return fields;
}
