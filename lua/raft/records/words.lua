-- SPDX-License-Identifier: MIT
--
-- words.lua - splits UTF-8 text into words without letter case and accents.
--
-- It uses neither a locale nor the module utf8, so all members agree, on every
-- Lua. The tables follow Unicode 14. Services store the results, so those never
-- change: a correction is a new rule, which a file must ask for.

local null = require("raft").null
local values = require "raft.service.values"

local words = {}

local byte, find, gmatch, gsub = string.byte, string.find, string.gmatch,
  string.gsub

local WORD_BYTES = 64
local CHARACTER = "[\194-\244][\128-\191]+" -- beyond ASCII

-- Each group is a plain letter, or several of ASCII, and then its other forms.
-- Do not normalize this file: some forms differ only in their code points.
local LETTERS = [[
0０ 1１ 2２ 3３ 4４ 5５ 6６ 7７ 8８ 9９
aªÀÁÂÃÄÅàáâãäåĀāĂăĄąǍǎǞǟǠǡǺǻȀȁȂȃȦȧḀḁẠạẢảẤấẦầẨẩẪẫẬậẮắẰằẲẳẴẵẶặＡａ aeÆæǢǣǼǽ
bḂḃḄḅḆḇＢｂ cÇçĆćĈĉĊċČčḈḉＣｃ dĎďĐđḊḋḌḍḎḏḐḑḒḓＤｄ dzǄǅǆǱǲǳ
eÈÉÊËèéêëĒēĔĕĖėĘęĚěȄȅȆȇȨȩḔḕḖḗḘḙḚḛḜḝẸẹẺẻẼẽẾếỀềỂểỄễỆệＥｅ fḞḟＦｆ ffﬀ ffiﬃ fflﬄ fiﬁ
flﬂ gĜĝĞğĠġĢģǦǧǴǵḠḡＧｇ hĤĥĦħȞȟḢḣḤḥḦḧḨḩḪḫẖＨｈ iÌÍÎÏìíîïĨĩĪīĬĭĮįİıǏǐȈȉȊȋḬḭḮḯỈỉỊịＩｉ
ijĲĳ jĴĵǰＪｊ kĶķǨǩḰḱḲḳḴḵＫｋ lĹĺĻļĽľŁłḶḷḸḹḺḻḼḽＬｌ ljǇǈǉ mḾḿṀṁṂṃＭｍ
nÑñŃńŅņŇňǸǹṄṅṆṇṈṉṊṋＮｎ njǊǋǌ
oºÒÓÔÕÖØòóôõöøŌōŎŏŐőƠơǑǒǪǫǬǭǾǿȌȍȎȏȪȫȬȭȮȯȰȱṌṍṎṏṐṑṒṓỌọỎỏỐốỒồỔổỖỗỘộỚớỜờỞởỠ oỡỢợＯｏ
oeŒœ pṔṕṖṗＰｐ qＱｑ rŔŕŖŗŘřȐȑȒȓṘṙṚṛṜṝṞṟＲｒ sŚśŜŝŞşŠšſȘșṠṡṢṣṤṥṦṧṨṩẛＳｓ ssßẞ stﬅﬆ
tŢţŤťȚțṪṫṬṭṮṯṰṱẗＴｔ
uÙÚÛÜùúûüŨũŪūŬŭŮůŰűŲųƯưǓǔǕǖǗǘǙǚǛǜȔȕȖȗṲṳṴṵṶṷṸṹṺṻỤụỦủỨứỪừỬửỮữỰựＵｕ vṼṽṾṿＶｖ
wŴŵẀẁẂẃẄẅẆẇẈẉẘＷｗ xẊẋẌẍＸｘ yÝýÿŶŷŸȲȳẎẏẙỲỳỴỵỶỷỸỹＹｙ zŹźŻżŽžẐẑẒẓẔẕＺｚ ðÐ þÞ ŋŊ ŧŦ ƀɃ
ƃƂ ƅƄ ƈƇ ƌƋ ƒƑ ƕǶ ƙƘ ƚȽ ƞȠ ƣƢ ƥƤ ƨƧ ƭƬ ƴƳ ƶƵ ƹƸ ƽƼ ƿǷ ǝƎ ǥǤ ȝȜ ȣȢ ȥȤ ȼȻ ɂɁ ɇɆ
ɉɈ ɋɊ ɍɌ ɏɎ ɓƁ ɔƆ ɖƉ ɗƊ əƏ ɛƐ ɠƓ ɣƔ ɨƗ ɩƖ ɯƜ ɲƝ ɵƟ ʀƦ ʃƩ ʈƮ ʉɄ ʊƱ ʋƲ ʌɅ ʒƷǮǯ
ͱͰ ͳͲ ͷͶ ͻϽ ͼϾ ͽϿ αΆΑάἀἁἂἃἄἅἆἇἈἉἊἋἌἍἎἏὰάᾀᾁᾂᾃᾄᾅᾆᾇᾈᾉᾊᾋᾌᾍᾎᾏᾰᾱᾲᾳᾴᾶᾷᾸᾹᾺΆᾼ βΒϐ γΓ δΔ
εΈΕέϵἐἑἒἓἔἕἘἙἚἛἜἝὲέῈΈ ζΖ ηΉΗήἠἡἢἣἤἥἦἧἨἩἪἫἬἭἮἯὴήᾐᾑᾒᾓᾔᾕᾖᾗᾘᾙᾚᾛᾜᾝᾞᾟῂῃῄῆῇῊΉῌ θΘϑϴ
ιΊΐΙΪίϊἰἱἲἳἴἵἶἷἸἹἺἻἼἽἾἿὶίιῐῑῒΐῖῗῘῙῚΊ κΚϰ λΛ μµΜ νΝ ξΞ οΌΟόὀὁὂὃὄὅὈὉὊὋὌὍὸόῸΌ πΠϖ
ρΡϱῤῥῬ σΣςϲϹ τΤ υΎΥΫΰϋύϒϓϔὐὑὒὓὔὕὖὗὙὛὝὟὺύῠῡῢΰῦῧῨῩῪΎ φΦϕ χΧ ψΨ
ωΏΩώὠὡὢὣὤὥὦὧὨὩὪὫὬὭὮὯὼώᾠᾡᾢᾣᾤᾥᾦᾧᾨᾩᾪᾫᾬᾭᾮᾯῲῳῴῶῷῺΏῼ ϗϏ ϙϘ ϛϚ ϝϜ ϟϞ ϡϠ ϣϢ ϥϤ ϧϦ ϩϨ
ϫϪ ϭϬ ϯϮ ϳͿ ϸϷ ϻϺ аАӐӑӒӓ бБ вВ гЃГѓ дД еЀЁЕѐёӖӗ жЖӁӂӜӝ зЗӞӟ иЍИЙйѝӢӣӤӥ кЌКќ лЛ
мМ нН оОӦӧ пП рР сС тТ уЎУўӮӯӰӱӲӳ фФ хХ цЦ чЧӴӵ шШ щЩ ъЪ ыЫӸӹ ьЬ эЭӬӭ юЮ яЯ ђЂ
єЄ ѕЅ іІЇї јЈ љЉ њЊ ћЋ џЏ ѡѠ ѣѢ ѥѤ ѧѦ ѩѨ ѫѪ ѭѬ ѯѮ ѱѰ ѳѲ ѵѴѶѷ ѹѸ ѻѺ ѽѼ ѿѾ ҁҀ ҋҊ
ҍҌ ҏҎ ґҐ ғҒ ҕҔ җҖ ҙҘ қҚ ҝҜ ҟҞ ҡҠ ңҢ ҥҤ ҧҦ ҩҨ ҫҪ ҭҬ үҮ ұҰ ҳҲ ҵҴ ҷҶ ҹҸ һҺ ҽҼ ҿҾ
ӄӃ ӆӅ ӈӇ ӊӉ ӌӋ ӎӍ ӏӀ ӕӔ әӘӚӛ ӡӠ өӨӪӫ ӷӶ ӻӺ ӽӼ ӿӾ ԁԀ ԃԂ ԅԄ ԇԆ ԉԈ ԋԊ ԍԌ ԏԎ ԑԐ ԓԒ
ԕԔ ԗԖ ԙԘ ԛԚ ԝԜ ԟԞ ԡԠ ԣԢ ԥԤ ԧԦ ԩԨ ԫԪ ԭԬ ԯԮ աԱ բԲ գԳ դԴ եԵ զԶ էԷ ըԸ թԹ ժԺ իԻ լԼ
խԽ ծԾ կԿ հՀ ձՁ ղՂ ճՃ մՄ յՅ նՆ շՇ ոՈ չՉ պՊ ջՋ ռՌ սՍ վՎ տՏ րՐ ցՑ ւՒ փՓ քՔ օՕ ֆՖ
აᲐ ბᲑ გᲒ დᲓ ეᲔ ვᲕ ზᲖ თᲗ იᲘ კᲙ ლᲚ მᲛ ნᲜ ოᲝ პᲞ ჟᲟ რᲠ სᲡ ტᲢ უᲣ ფᲤ ქᲥ ღᲦ ყᲧ შᲨ ჩᲩ
ცᲪ ძᲫ წᲬ ჭᲭ ხᲮ ჯᲯ ჰᲰ ჱᲱ ჲᲲ ჳᲳ ჴᲴ ჵᲵ ჶᲶ ჷᲷ ჸᲸ ჹᲹ ჺᲺ ჽᲽ ჾᲾ ჿᲿ ỻỺ ỽỼ ỿỾ ⱥȺ ⱦȾ ⴀႠ
ⴁႡ ⴂႢ ⴃႣ ⴄႤ ⴅႥ ⴆႦ ⴇႧ ⴈႨ ⴉႩ ⴊႪ ⴋႫ ⴌႬ ⴍႭ ⴎႮ ⴏႯ ⴐႰ ⴑႱ ⴒႲ ⴓႳ ⴔႴ ⴕႵ ⴖႶ ⴗႷ ⴘႸ ⴙႹ ⴚႺ
ⴛႻ ⴜႼ ⴝႽ ⴞႾ ⴟႿ ⴠჀ ⴡჁ ⴢჂ ⴣჃ ⴤჄ ⴥჅ ⴧჇ ⴭჍ
]]
local LETTERS_OF_RULE_2 = [[
aÅ kK ωΩ lĿŀ вᲀ дᲁ оᲂ сᲃ тᲄᲅ ъᲆ ѣᲇ ꙋᲈꙊ ⱡⱠ ɫⱢ ᵽⱣ ɽⱤ ⱨⱧ ⱪⱩ ⱬⱫ ɑⱭ ɱⱮ ɐⱯ ɒⱰ ⱳⱲ ⱶⱵ
ȿⱾ ɀⱿ ꙁꙀ ꙃꙂ ꙅꙄ ꙇꙆ ꙉꙈ ꙍꙌ ꙏꙎ ꙑꙐ ꙓꙒ ꙕꙔ ꙗꙖ ꙙꙘ ꙛꙚ ꙝꙜ ꙟꙞ ꙡꙠ ꙣꙢ ꙥꙤ ꙧꙦ ꙩꙨ ꙫꙪ ꙭꙬ ꚁꚀ ꚃꚂ
ꚅꚄ ꚇꚆ ꚉꚈ ꚋꚊ ꚍꚌ ꚏꚎ ꚑꚐ ꚓꚒ ꚕꚔ ꚗꚖ ꚙꚘ ꚛꚚ ꜣꜢ ꜥꜤ ꜧꜦ ꜩꜨ ꜫꜪ ꜭꜬ ꜯꜮ ꜳꜲ ꜵꜴ ꜷꜶ ꜹꜸ ꜻꜺ ꜽꜼ ꜿꜾ
ꝁꝀ ꝃꝂ ꝅꝄ ꝇꝆ ꝉꝈ ꝋꝊ ꝍꝌ ꝏꝎ ꝑꝐ ꝓꝒ ꝕꝔ ꝗꝖ ꝙꝘ ꝛꝚ ꝝꝜ ꝟꝞ ꝡꝠ ꝣꝢ ꝥꝤ ꝧꝦ ꝩꝨ ꝫꝪ ꝭꝬ ꝯꝮ ꝺꝹ ꝼꝻ
ᵹꝽ ꝿꝾ ꞁꞀ ꞃꞂ ꞅꞄ ꞇꞆ ꞌꞋ ɥꞍ ꞑꞐ ꞓꞒ ꞗꞖ ꞙꞘ ꞛꞚ ꞝꞜ ꞟꞞ ꞡꞠ ꞣꞢ ꞥꞤ ꞧꞦ ꞩꞨ ɦꞪ ɜꞫ ɡꞬ ɬꞭ ɪꞮ ʞꞰ
ʇꞱ ʝꞲ ꭓꞳ ꞵꞴ ꞷꞶ ꞹꞸ ꞻꞺ ꞽꞼ ꞿꞾ ꟁꟀ ꟃꟂ ꞔꟄ ʂꟅ ᶎꟆ ꟈꟇ ꟊꟉ ꟑꟐ ꟗꟖ ꟙꟘ ꟶꟵ
اآأإ وؤ يئ ەۀ ہۂ ےۓ ייִיּ ײײַ ששׁשׂשּׁשּׂשּ אאַאָאּ בבּבֿ גגּ דדּ ההּ ווּוֹ זזּ טטּ ךךּ ככּכֿ ללּ ממּ ננּ
ססּ ףףּ פפּפֿ צצּ קקּ ררּ תתּ
]]

-- Each group is a kana, its voiced form, and its semi-voiced form, if any.
local KANA = [[
かが きぎ くぐ けげ こご さざ しじ すず せぜ そぞ ただ ちぢ つづ てで とど
はばぱ ひびぴ ふぶぷ へべぺ ほぼぽ うゔ ゝゞ カガ キギ クグ ケゲ コゴ サザ
シジ スズ セゼ ソゾ タダ チヂ ツヅ テデ トド ハバパ ヒビピ フブプ ヘベペ
ホボポ ウヴ ワヷ ヰヸ ヱヹ ヲヺ ヽヾ
]]
-- A kana and its separate mark, once each has spaces around it.
local MARKED_KANA = "\227..  \227\130[\153\154]"

local COMPOSED = {}
for kana, voiced, semi in gmatch(KANA, "(\227..)(...)([^ \n]*)") do
  COMPOSED[kana .. "  \227\130\153"] = voiced
  COMPOSED[kana .. "  \227\130\154"] = semi ~= "" and semi
end

-- The characters that stand for two, from rule 2 on.
local DOUBLE = { ["և"] = "եւ", ["ﬓ"] = "մն", ["ﬔ"] = "մե", ["ﬕ"] = "մի",
  ["ﬖ"] = "վն", ["ﬗ"] = "մխ", ["ဦ"] = " ဥ \225\128\174 " }

-- What replaces a character. ALONE is for scripts that put no spaces between
-- their words: a search finds the texts that have all its characters.
local DROPPED, SPACE, ALONE = "", " ", true

-- Sorted by code point: first, last, replacement. All others are letters.
local RANGES = {
  { 0x0080, 0x00ac, SPACE },
  { 0x00ad, 0x00ad, DROPPED }, -- soft hyphen
  { 0x00ae, 0x00bf, SPACE },
  { 0x00d7, 0x00d7, SPACE },
  { 0x00f7, 0x00f7, SPACE },
  { 0x02b9, 0x02bc, SPACE }, -- apostrophes
  { 0x0300, 0x036f, DROPPED }, -- combining accents
  { 0x0374, 0x0374, SPACE, since = 2 }, -- Greek
  { 0x037e, 0x037e, SPACE },
  { 0x0385, 0x0385, SPACE, since = 2 },
  { 0x0387, 0x0387, SPACE },
  { 0x055a, 0x055f, DROPPED }, -- Armenian
  { 0x0589, 0x058a, SPACE },
  { 0x0591, 0x05bd, DROPPED }, -- Hebrew
  { 0x05be, 0x05be, SPACE },
  { 0x05bf, 0x05c7, DROPPED },
  { 0x0609, 0x060d, SPACE }, -- Arabic
  { 0x061b, 0x061f, SPACE },
  { 0x0640, 0x0640, DROPPED },
  { 0x064b, 0x065f, DROPPED },
  { 0x066a, 0x066d, SPACE },
  { 0x0670, 0x0670, DROPPED },
  { 0x06d4, 0x06d4, SPACE },
  { 0x0964, 0x0965, SPACE }, -- scripts of India
  { 0x0e00, 0x0eff, ALONE }, -- Thai, Lao
  { 0x0f04, 0x0f14, SPACE }, -- Tibetan
  { 0x1000, 0x109f, ALONE }, -- Myanmar
  { 0x1360, 0x1368, SPACE }, -- Ethiopic
  { 0x1780, 0x17ff, ALONE }, -- Khmer
  { 0x2000, 0x200b, SPACE },
  { 0x200c, 0x200f, DROPPED }, -- joiners, marks of direction
  { 0x2010, 0x2bff, SPACE }, -- punctuation, symbols
  { 0x2e00, 0x2e7f, SPACE },
  { 0x3000, 0x3004, SPACE },
  { 0x3005, 0x3007, ALONE },
  { 0x3008, 0x303f, SPACE },
  { 0x3040, 0x30fa, ALONE }, -- kana
  { 0x30fb, 0x30fb, SPACE },
  { 0x30fc, 0x312f, ALONE },
  { 0x3400, 0x9fff, ALONE }, -- Han
  { 0xf900, 0xfaff, ALONE },
  { 0xfe00, 0xfe0f, DROPPED }, -- variation selectors
  { 0xfe10, 0xfe6f, SPACE },
  { 0xfeff, 0xff65, SPACE }, -- byte order mark, wide punctuation
  { 0xff66, 0xff9f, ALONE },
  { 0xffe0, 0xffff, SPACE },
  { 0x1f000, 0x1faff, SPACE }, -- emoji
  { 0x20000, 0x3ffff, ALONE }, -- Han
}

local rule, is_asked
local folded -- of that rule

local function use(number)
  local letters = LETTERS
  rule, folded = number, {}
  if rule >= 2 then
    letters = letters .. LETTERS_OF_RULE_2
    for form, plain in pairs(DOUBLE) do
      folded[form] = plain
    end
  end
  for group in gmatch(letters, "[^ \n]+") do
    local plain = group:match "^[0-9a-z]+" or group:match(CHARACTER)
    for form in gmatch(group, CHARACTER) do
      folded[form] = plain
    end
  end
end
use((require "raft.records.word_rule"))

---@param number integer the rule that the service's file wants
function words.ask_for(number)
  if is_asked then
    error("expected either raft.records.words_1 or words_2, got both", 0)
  end
  is_asked = true
  use(number)
end

--- Names the rule in a state, where 1.4.0 has stored rule 2 as "words 1".
---@return string
function words.rule_name()
  return "words " .. rule - 1
end

-- Returns nil to keep a character.
local function replace(character)
  if folded[character] or #character > 4 then
    return folded[character]
  end
  local code = byte(character) % 2 ^ (7 - #character)
  for at = 2, #character do
    code = code * 64 + byte(character, at) % 64
  end
  local low, high = 1, #RANGES
  while low <= high do
    local middle = math.floor((low + high) / 2)
    local range = RANGES[middle]
    if code < range[1] then
      high = middle - 1
    elseif code > range[2] then
      low = middle + 1
    elseif range.since and rule < range.since then
      return nil
    elseif range[3] == ALONE then
      return " " .. character .. " "
    else
      return range[3]
    end
  end
  return nil
end

-- Cuts a long word between two characters.
local function shorten(word)
  local after = find(word, "[^\128-\191]", WORD_BYTES + 1) or #word + 1
  return word:sub(1, math.min(after - 1, WORD_BYTES + 3))
end

--- See records.words.
---@param ... any
---@return string[]
function words.split(...)
  local list, is_listed = {}, {}
  for at = 1, select("#", ...) do
    local text = select(at, ...)
    if text == nil or text == null then
      text = ""
    elseif type(text) ~= "string" then
      values.invalid("a string to split into words", text)
    end
    local plain, count = gsub(text:lower(), CHARACTER, replace)
    if count > 0 and rule >= 2 then
      plain = gsub(plain, MARKED_KANA, COMPOSED)
      plain = gsub(plain, "եվ", "եւ") -- two spellings of the Armenian "և"
    end
    for found in gmatch(plain, "[0-9a-z\128-\255]+") do
      local word = #found > WORD_BYTES and shorten(found) or found
      if not is_listed[word] then
        list[#list + 1], is_listed[word] = word, true
      end
    end
  end
  return list
end

return words
