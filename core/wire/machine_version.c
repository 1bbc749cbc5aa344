/* SPDX-License-Identifier: MIT
**
** machine_version.c - the encoding of a version of the machine's code. */

#include "wire/machine_version.h"

#include <string.h>

#include "base/checksum.h"
#include "wire/value.h"

#define VERSION_FIELDS 7

int wire_machine_version_encode (struct raft_buffer *out,
                                 const struct wire_machine_version *version) {
  int status
    = raft_buffer_reserve (out, WIRE_VERSION_ENVELOPE + version->code.size);
  if (status != RAFT_OK) {
    return status;
  }
  (void)wire_value_array (out, VERSION_FIELDS);
  (void)wire_value_unsigned (out, version->replaces);
  (void)wire_value_boolean (out, version->closes_first);
  (void)wire_value_string (out, version->vm, strlen (version->vm));
  (void)wire_value_unsigned (out, version->limits.sessions);
  (void)wire_value_unsigned (out, version->limits.session_bytes);
  (void)wire_value_unsigned (out, version->limits.session_expire_us);
  return raft_buffer_append (out, version->code.data, version->code.size);
}

static bool read_number (struct wire_cursor *cursor, uint64_t *number) {
  return wire_cursor_unsigned (cursor, UINT64_MAX, number) == RAFT_OK;
}

int wire_machine_version_decode (struct wire_view payload,
                                 struct wire_machine_version *version) {
  struct wire_cursor cursor = { payload.data, payload.size, 0 };
  struct wire_view vm;
  uint32_t count;
  memset (version, 0, sizeof *version);
  if (wire_cursor_array (&cursor, &count) != RAFT_OK || count < VERSION_FIELDS
      || !read_number (&cursor, &version->replaces)
      || version->replaces >= (uint64_t)WIRE_INTEGER_LIMIT
      || wire_cursor_boolean (&cursor, &version->closes_first) != RAFT_OK
      || wire_cursor_string (&cursor, &vm) != RAFT_OK
      || vm.size >= sizeof version->vm
      || !read_number (&cursor, &version->limits.sessions)
      || !read_number (&cursor, &version->limits.session_bytes)
      || !read_number (&cursor, &version->limits.session_expire_us)
      || wire_cursor_value (&cursor, &version->code) != RAFT_OK) {
    return RAFT_EMALFORMED;
  }
  memcpy (version->vm, vm.data, vm.size);
  return RAFT_OK;
}

static bool is_key (struct wire_view key, const char *name) {
  return key.size == strlen (name) && memcmp (key.data, name, key.size) == 0;
}

static int read_field (struct wire_cursor *cursor, struct wire_code *code) {
  struct wire_view key, value;
  int status = wire_cursor_string (cursor, &key);
  if (status != RAFT_OK) {
    return status;
  }
  if (is_key (key, "name")) {
    return wire_cursor_string (cursor, &code->name);
  }
  if (is_key (key, "semantics")) {
    return wire_cursor_unsigned (cursor, UINT32_MAX, &code->semantics);
  }
  status = wire_cursor_value (cursor, &value);
  if (status == RAFT_OK && is_key (key, "options")) {
    code->options_hash = raft_checksum (value.data, value.size, 0);
  }
  return status;
}

int wire_code_decode (struct wire_view bytes, struct wire_code *code) {
  struct wire_cursor cursor = { bytes.data, bytes.size, 0 };
  uint32_t count = 0;
  int status = wire_cursor_map (&cursor, &count);
  memset (code, 0, sizeof *code);
  for (uint32_t i = 0; status == RAFT_OK && i < count; i++) {
    status = read_field (&cursor, code);
  }
  if (status != RAFT_OK || cursor.at != bytes.size || code->name.size == 0) {
    return RAFT_EMALFORMED;
  }
  code->hash = raft_checksum (bytes.data, bytes.size, 0);
  return RAFT_OK;
}

bool wire_switch_is_yes (struct wire_view payload) {
  struct wire_cursor cursor = { payload.data, payload.size, 0 };
  bool is_yes = false;
  return wire_cursor_boolean (&cursor, &is_yes) == RAFT_OK && is_yes;
}
