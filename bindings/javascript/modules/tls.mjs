// SPDX-License-Identifier: MIT
//
// tls.mjs - reads a TLS directory, and checks a member's certificate.

import crypto, { X509Certificate } from "node:crypto";
import fs from "node:fs";
import { dirname, join } from "node:path";
import { unescape } from "node:querystring";
import tls from "node:tls";

// The rules are those of docs/secure.md. Node.js's option 'crl' has others: it
// needs a list of every authority, and refuses a list after its nextUpdate.

/** Returns the DER in each PEM block whose label ends with 'label'.
 *  @param {string} text @param {string} label */
function blocks(text, label) {
  const found = text.matchAll(new RegExp(`BEGIN [^-]*${label}-+([^-]*)`, "g"));
  return Array.from(found, (block) => Buffer.from(block[1], "base64"));
}

/** Returns the contents of the first DER value, and where that value ends.
 *  @param {Buffer} der */
function unwrap(der) {
  const start = der[1] < 0x80 ? 2 : 2 + der[1] - 0x80;
  const end = start + (start === 2 ? der[1] : der.readUIntBE(2, start - 2));
  if (end > der.length) throw new Error("expected a whole revoked.crl");
  return { contents: der.subarray(start, end), end };
}

/** Returns the values in a DER sequence. @param {Buffer} der */
function fields(der) {
  const found = [];
  for (let rest = unwrap(der).contents; rest.length > 0;) {
    const { end } = unwrap(rest);
    found.push(rest.subarray(0, end));
    rest = rest.subarray(end);
  }
  return found;
}

/** Splits a certificate or a revocation list (RFC 5280, 4.1 and 5.1).
 *  @param {Buffer} der */
function parse(der) {
  const [signed, , bits] = fields(der), parts = fields(signed);
  const [, issuer, entries, subject] = parts.filter(([tag]) => tag === 0x30);
  const last = parts[parts.length - 1];
  /** @type {Record<string, Buffer>} by the object identifier's DER, in hex */
  const extensions = {};
  if (last[0] >= 0xa0) {
    for (const one of fields(unwrap(last).contents).map(fields)) {
      extensions[one[0].toString("hex")] = unwrap(one[one.length - 1]).contents;
    }
  }
  return { signed, signature: unwrap(bits).contents.subarray(1), issuer,
    subject, entries, serial: parts.filter(([tag]) => tag === 2)[0],
    keyId: extensions["0603551d0e"], issuerKeyId: extensions["0603551d23"],
    constraints: extensions["0603551d13"] };
}

/** Tries each algorithm, since Node.js knows none by its identifier.
 *  @param {X509Certificate} signer @param {ReturnType<parse>} list */
function hasSigned({ publicKey: key }, { signed, signature }) {
  for (const hash of [null, ...crypto.getHashes()]) {
    for (const padding of [undefined, crypto.constants.RSA_PKCS1_PSS_PADDING]) {
      try {
        if (crypto.verify(hash, signed, { key, padding }, signature)) {
          return true;
        }
      } catch { /* not an algorithm for this key */ }
    }
  }
  return false;
}

/** Another cluster's list would silently undo all revocations.
 *  @param {ReturnType<parse>} list @param {X509Certificate[]} authorities
 *  @param {X509Certificate[]} own the client's chain */
function checkList(list, authorities, own) {
  const named = [...authorities, ...own].filter(({ raw }) => {
    const { subject, keyId } = parse(raw);
    if (!subject.equals(list.issuer)) return false;
    if (!keyId || !list.issuerKeyId) return true;
    const [id] = fields(list.issuerKeyId);
    return id[0] !== 0x80 || id.subarray(1).equals(keyId.subarray(1));
  });
  const noIntermediates = Buffer.from("30060101ff020100", "hex"); // pathlen:0
  const mayHaveIntermediates = authorities.some(({ raw }) =>
    !parse(raw).constraints?.equals(noIntermediates));
  if (named.length === 0 && mayHaveIntermediates) return;
  if (![...named, ...authorities].some((signer) => hasSigned(signer, list))) {
    throw new Error("revoked.crl: expected a list that a CA in ca.crt "
      + "has signed");
  }
}

/** Returns the cluster, role and name in a certificate, or an empty list.
 *  @param {X509Certificate} certificate */
export function identity({ subjectAltName = "" }) {
  const uris = subjectAltName.split(", ")
    .filter((name) => /^URI:"?urn:luaraft:/.test(name));
  if (uris.length !== 1) return [];
  const text = uris[0].slice("URI:".length);
  const uri = String(text.startsWith('"') ? JSON.parse(text) : text);
  const parts = uri.split(":").slice(2).map((part) => unescape(part));
  return parts.length === 3 ? parts : [];
}

/** @param {X509Certificate} certificate */
const isCurrent = ({ validFrom, validTo }) =>
  Date.parse(validFrom) <= Date.now() && Date.now() <= Date.parse(validTo);

/** Returns a member's chain up to an authority, or nothing. Node.js links the
 *  certificates that the member has sent, which OpenSSL need not have used.
 *  @param {any} peer @param {X509Certificate[]} authorities */
function chainOf(peer, authorities) {
  const chain = [new X509Certificate(peer.raw)];
  /** @param {X509Certificate} issuer */
  const isNext = (issuer) => chain[chain.length - 1].checkIssued(issuer)
    && chain[chain.length - 1].verify(issuer.publicKey) && isCurrent(issuer);
  for (let link = peer; ; link = link.issuerCertificate) {
    const authority = authorities.find((one) =>
      isNext(one) || one.raw.equals(link.raw));
    if (authority) return [...chain, authority];
    if (!link.issuerCertificate || link.issuerCertificate === link) return;
    const issuer = new X509Certificate(link.issuerCertificate.raw);
    if (!issuer.ca || !isNext(issuer)) return;
    chain.push(issuer);
  }
}

/** OpenSSL ends a chain at an intermediate only if that is marked as trusted.
 *  A root needs no mark, and Bun cannot read one.
 *  @param {X509Certificate} authority */
function asAnchor(authority) {
  const isRoot = authority.subject === authority.issuer
    && authority.verify(authority.publicKey);
  if (isRoot) return authority.toString();
  const { raw, keyUsage } = authority, serverAuth = "1.3.6.1.5.5.7.3.1";
  if (keyUsage && !keyUsage.includes(serverAuth)) return authority.toString();
  const forServers = Buffer.from("300c300a06082b06010505070301", "hex");
  const digits = Buffer.concat([raw, forServers]).toString("base64");
  return "-----BEGIN TRUSTED CERTIFICATE-----\n"
    + digits.replace(/.{1,64}/g, "$&\n") + "-----END TRUSTED CERTIFICATE-----";
}

/** @param {ReturnType<readTls>} files
 *  @returns {tls.ConnectionOptions & {ownName?: string}} */
export function tlsOptions({ cert, key, ca, crl }) {
  const [own, authorities] = [cert, ca].map((text) =>
    blocks(text, "CERTIFICATE").map((der) => new X509Certificate(der)));
  const lists = blocks(crl ?? "", "X509 CRL").map(parse).map((list) => {
    checkList(list, authorities, own);
    const entries = list.entries ? fields(list.entries) : [];
    return { ...list, serials: entries.map((entry) => fields(entry)[0]) };
  });
  if (authorities.length === 0 || crl !== undefined && lists.length === 0) {
    throw new Error("expected ca.crt and revoked.crl in PEM format");
  }
  const [cluster, , ownName] = identity(own[0]);
  /** @param {string} _ the host, which does not count @param {any} peer */
  function checkServerIdentity(_, peer) {
    const [name, role, id] = identity(new X509Certificate(peer.raw));
    if (name !== cluster || role !== "member" || !/^[1-9]\d*$/.test(id)) {
      return new Error(`expected the URI:urn:luaraft:${cluster}:member:ID`);
    }
    // OpenSSL does not check the dates of an intermediate in ca.crt.
    const valid = authorities.filter(isCurrent);
    if (lists.length === 0 && valid.length === authorities.length) return;
    const chain = chainOf(peer, valid);
    if (!chain) {
      return new Error("expected only its chain in a member's .crt, up to a "
        + "CA in ca.crt that is valid now");
    }
    for (const { raw, issuer, subject } of chain) {
      const { serial } = parse(raw);
      const signers = [...chain, ...authorities]
        .filter((one) => one.subject === issuer);
      if (lists.some((list) => list.serials.some((one) => one.equals(serial))
          && signers.some((signer) => hasSigned(signer, list)))) {
        return new Error(`the certificate ${subject} was revoked`);
      }
    }
  }
  return { checkServerIdentity, rejectUnauthorized: true, ownName,
    secureContext: tls.createSecureContext({ cert, key, minVersion: "TLSv1.3",
      ca: authorities.map(asAnchor) }) };
}

/** @param {string} path */
export function readTls(path) {
  if (fs.statSync(path).isDirectory()) {
    const names = fs.readdirSync(path);
    let found = names.filter((name) => /^client-.*\.crt$/.test(name));
    if (found.length === 0) found = names.filter((name) => name === "tls.crt");
    if (found.length !== 1) {
      throw new TypeError(`${path}: expected one client's certificate, got `
        + `${found.length}; name the file`);
    }
    path = join(path, found[0]);
  }
  const crl = join(dirname(path), "revoked.crl");
  return {
    cert: fs.readFileSync(path, "latin1"),
    key: fs.readFileSync(path.replace(/\.[^./]*$/, ".key"), "latin1"),
    ca: fs.readFileSync(join(dirname(path), "ca.crt"), "latin1"),
    crl: fs.existsSync(crl) ? fs.readFileSync(crl, "latin1") : undefined,
  };
}
