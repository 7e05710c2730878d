/* SPDX-License-Identifier: Apache-2.0 */
/* test_proxies.c - whose request it is behind proxies, trusted ones and others. */
#include <stdio.h>
#include <string.h>

#include "api/http/proxies.h"
#include "tests/unit/check.h"

static void expect_client(const char *trusted, const char *from, const char *forwarded, const char *client)
{
    struct proxies *proxies = NULL;
    struct network  peer, found = {.bits = 128};
    struct fault    why;
    char            header[128], text[ADDRESS_TEXT_BYTES];

    snprintf(header, sizeof header, "%s", forwarded);
    assert_int_equal(proxies_read(trusted, &proxies, &why), ERR_OK);
    assert_true(network_read(from, &peer));
    found.first = proxies_client(proxies, peer.first, header);
    address_format(&found.first, text);
    assert_string_equal(text, client);
    proxies_free(proxies);
}

static void proxies__are_believed_only_if_they_are_trusted(void **state)
{
    (void)state;
    expect_client("", "192.0.2.1", "198.51.100.7", "192.0.2.1");
    expect_client("10.0.0.0/8", "192.0.2.1", "198.51.100.7", "192.0.2.1");
    expect_client("10.0.0.0/8", "10.1.1.1", "198.51.100.7", "198.51.100.7");
    expect_client("fd00::/8, 10.0.0.0/8", "fd00::1", "2001:db8::7", "2001:db8::7");
}

static void proxies__in_a_row_lead_to_the_client_and_not_to_what_he_claims(void **state)
{
    (void)state;
    expect_client("10.0.0.0/8", "10.1.1.1", "1.1.1.1, 198.51.100.7 , 10.2.2.2", "198.51.100.7");
    expect_client("10.0.0.0/8", "10.1.1.1", "10.3.3.3,10.2.2.2", "10.3.3.3");
}

static void proxies__that_say_nothing_of_use_are_the_client(void **state)
{
    (void)state;
    expect_client("10.0.0.0/8", "10.1.1.1", "", "10.1.1.1");
    expect_client("10.0.0.0/8", "10.1.1.1", "198.51.100.7, unknown", "10.1.1.1");
    expect_client("10.0.0.0/8", "10.1.1.1", "10.0.0.0/8", "10.1.1.1");
}

static void proxies__are_addresses_and_networks(void **state)
{
    struct proxies *none = NULL;
    struct fault    why;

    (void)state;
    assert_int_equal(proxies_read("10.1.2.3 proxy.example.com", &none, &why), ERR_CONFIG);
    assert_non_null(strstr(why.detail, "'proxy.example.com'"));
    assert_null(none);
    proxies_free(NULL);
}

static void prefix__is_the_last_value_if_that_is_a_plain_path(void **state)
{
    static const char *const rows[][2] = {
        {"/a", "/a"},  {"/a/b.c//", "/a/b.c"}, {"/", ""},      {"", ""},        {"/x, /a%20b", "/a%20b"},
        {"a", NULL},   {"//host", NULL},       {"/a b", NULL}, {"/a\"b", NULL}, {"/a;Domain=x", NULL},
        {"/<a", NULL}, {"/\\host", NULL},      {"/a?b", NULL}, {"/a&b", NULL},  {"http://host/a", NULL}};
    char header[PREFIX_BYTES_MAX + 2];

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        snprintf(header, sizeof header, "%s", rows[i][0]);
        if (rows[i][1])
            assert_string_equal(proxies_prefix(header), rows[i][1]);
        else
            assert_null(proxies_prefix(header));
    }
    snprintf(header, sizeof header, "/%0*d", PREFIX_BYTES_MAX, 0);
    assert_null(proxies_prefix(header));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(proxies__are_believed_only_if_they_are_trusted),
        cmocka_unit_test(proxies__in_a_row_lead_to_the_client_and_not_to_what_he_claims),
        cmocka_unit_test(proxies__that_say_nothing_of_use_are_the_client),
        cmocka_unit_test(proxies__are_addresses_and_networks),
        cmocka_unit_test(prefix__is_the_last_value_if_that_is_a_plain_path),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
